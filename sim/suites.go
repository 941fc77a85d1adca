package sim

// suites lists all suites. If several are on, the first takes precedence.
var suites []*suite

// The table is filled here, because the code of the suites refers to it.
func init() {
	suites = []*suite{
		clustersSuite,
		healthSuite,
		spaceSuite,
		upgradeSuite,
		fleetSuite,
		upkeepSuite,
		ailingSuite,
		proceduresSuite,
		startsSuite,
		locksSuite,
		restoreSuite,
		overloadSuite,
		turnoverSuite,
		defaultSuite,

		foreignSuite,
		tokensSuite,
		listsSuite,
	}
}
