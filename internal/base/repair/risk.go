package repair

// ReasonRisk marks a warning that only the operator can judge. It ends no session, so it is never a metric's label.
const ReasonRisk = "risk"
