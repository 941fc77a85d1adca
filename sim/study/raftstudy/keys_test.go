package raftstudy

import (
	"math"
	"testing"

	"github.com/stretchr/testify/assert"

	"concord/prng"
)

func TestZipfHasTheWeightsOfItsDefinition(t *testing.T) {
	t.Parallel()
	const keys, draws = 6, 50_000
	for _, skew := range []float64{0.01, 0.5, 0.99, 1, 2, maxZipf} {
		rng, shares, sum := prng.New(1), make([]float64, keys), 0.0
		for range draws {
			shares[zipf(rng, keys, skew)] += 1.0 / draws
		}
		for key := range keys {
			sum += math.Pow(float64(key+1), -skew)
		}
		for key, share := range shares {
			assert.InDelta(t, math.Pow(float64(key+1), -skew)/sum, share, 0.01, "key %d with the skew %v", key, skew)
		}
		assert.Less(t, zipf(rng, maxKeys, skew), maxKeys)
	}
}
