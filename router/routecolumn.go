package router

// RouteColumn returns the index of the column that selects the topic (route.by.field).
func (p *Plan) RouteColumn() int { return p.route.index }
