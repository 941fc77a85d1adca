module counter {
  type Step = { by: int, names: Set[str], sizes: List[int], ages: str -> int, sentAt: int }

  pure val start = { count: 0 }
  pure def add(count: int, step: Step): { count: int, step: Step } = { count: count + step.by, step: step }
}
