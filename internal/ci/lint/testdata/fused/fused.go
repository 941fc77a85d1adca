// Package fused has a mistake that TestNoFusedProducts must find.
package fused

func MultiplyAdd(a, b, c float64) float64 { return a*b + c }
