package tenure

import "testing"

// BenchmarkFreeLock acquires and releases a lock that nobody else wants.
func BenchmarkFreeLock(b *testing.B) {
	run := func(b *testing.B, more ...ClientOption) {
		client, err := Open(oneServer(), more...)
		if err != nil {
			b.Fatal(err)
		}
		defer client.Close()
		key := "order:" + randomHex(12)
		b.ReportAllocs()
		for b.Loop() {
			guard, err := client.Lock(key, Options{}).Acquire(b.Context())
			if err == nil {
				err = guard.Release(b.Context())
			}
			if err != nil {
				b.Fatal(err)
			}
		}
	}
	b.Run("metrics=off", func(b *testing.B) { run(b) })
	b.Run("metrics=on", func(b *testing.B) { run(b, WithMetrics(&Metrics{})) })
}

// BenchmarkCounting does what metrics add to a free lock, which the noise of its round trips would hide.
func BenchmarkCounting(b *testing.B) {
	run := func(b *testing.B, metrics *Metrics) {
		b.ReportAllocs()
		for b.Loop() {
			meter := metrics.meterOf("stock")
			began := meter.now()
			meter.countAttempt(nil)
			meter.countCall(nil)
			acquired := meter.now()
			meter.measure(leaseAcquired, acquired-began)
			meter.countRelease(nil, meter.now()-acquired)
		}
	}
	b.Run("metrics=off", func(b *testing.B) { run(b, nil) })
	b.Run("metrics=on", func(b *testing.B) { run(b, &Metrics{}) })
}
