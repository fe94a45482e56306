package router_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
)

// payloadGenerator writes JSON as applications do: it makes up a type, and then serializes instances of it.
type payloadGenerator struct {
	*rand.Rand
	// irregular adds what may have no schema: mixed numbers, null elements, empty inner arrays and colliding names.
	irregular bool
}

// instances returns another JSON value of one type at each call.
type instances func() string

var (
	regularNames   = []string{"id", "sku", "price", "lines", "unit_price", "payload", "order-id", "1st", "größe", "@type", "a b", "😀"}
	irregularNames = append([]string{"", "order_id", "order.id", "unit-price", `"`}, regularNames...)
)

func (g payloadGenerator) payload() string { return g.object(4)() }

func (g payloadGenerator) oneOf(texts ...string) instances {
	return func() string { return texts[g.IntN(len(texts))] }
}

func (g payloadGenerator) value(depth int) instances {
	switch kind := g.IntN(10); {
	case depth > 0 && kind < 3:
		return g.object(depth - 1)
	case depth > 0 && kind < 5:
		return g.array(g.object(depth - 1))
	case depth > 0 && kind < 6:
		return g.array(g.value(depth - 1))
	}
	return g.scalar()
}

func (g payloadGenerator) scalar() instances {
	kinds := []instances{
		g.oneOf("true", "false"),
		g.oneOf(`"gift"`, `"é\ud83d\ude00"`, `"\"\\\n"`, `"12"`, `"<&>"`),
		g.oneOf("0.0", "-0.0", "1.50", "1e3", "0.30000000000000004", "9007199254740993.0", "5e-324", "1e-400", "1E400"),
		func() string { return strconv.Itoa(g.IntN(2000) - 1000) },
		func() string { return strconv.FormatInt(1<<53+g.Int64N(1<<60), 10) },
		func() string { return fmt.Sprintf("%d.%0*d", g.IntN(1000), 1+g.IntN(18), g.IntN(100)) },
	}
	if g.irregular {
		kinds = append(kinds, g.oneOf("10", "10.5"), g.oneOf("1", "5000000000", "18446744073709551616", `""`, "{}"))
	}
	return kinds[g.IntN(len(kinds))]
}

func (g payloadGenerator) object(depth int) instances {
	names := regularNames
	if g.irregular {
		names = irregularNames
	}
	chosen := g.Perm(len(names))[:1+g.IntN(4)]
	fields := make([]instances, len(chosen))
	for i := range fields {
		fields[i] = g.value(depth)
	}
	return func() string {
		var members []string
		for i, field := range fields {
			name := strconv.Quote(names[chosen[i]])
			switch g.IntN(8) {
			case 0: // omitted
			case 1:
				members = append(members, name+": null")
			default:
				members = append(members, name+": "+field())
			}
		}
		return "{" + strings.Join(members, ", ") + "}"
	}
}

func (g payloadGenerator) array(element instances) instances {
	return func() string {
		if g.irregular && g.IntN(6) == 0 {
			return "[]"
		}
		elements := make([]string, 1+g.IntN(3))
		for i := range elements {
			elements[i] = element()
			if g.irregular && g.IntN(12) == 0 {
				elements[i] = "null"
			}
		}
		return "[" + strings.Join(elements, ", ") + "]"
	}
}
