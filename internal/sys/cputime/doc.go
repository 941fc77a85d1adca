// Package cputime reads the processor time used so far. Unlike the clock, that hardly depends on other programs.
package cputime
