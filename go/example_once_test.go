package tenure_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

func ExampleLock_Once() {
	client, err := tenure.Open(redis.UniversalOptions{Addrs: []string{os.Getenv("REDIS_ADDR")}})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	// A scheduled job has a period such as tenure.Period{Cron: "0 3 * * *", Zone: "UTC", Retries: 1}.
	period := tenure.Period{Name: "release 7", Retries: 1}
	lock := client.Lock("migrate", tenure.Options{Class: "job"})
	for range 2 {
		outcome, err := lock.Once(context.Background(), period, time.Minute, func(_ context.Context, run *tenure.JobRun) error {
			fmt.Println("attempt", run.Attempt)
			// This context ends only if the lock is lost, so a shutdown would let the job finish.
			return run.Context().Err()
		})
		fmt.Println(outcome, err)
	}
	// Output:
	// attempt 1
	// ran <nil>
	// done <nil>
}

// Each instance of a service makes this call, and one of them sends the report each night.
func ExampleLock_RunScheduled() {
	client, err := tenure.OpenURL("redis://127.0.0.1:6379")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	stopping, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()

	lock := client.Lock("nightly-report", tenure.Options{MaxHold: time.Hour, Class: "job"})
	period := tenure.Period{Cron: "0 3 * * *", Zone: "UTC", Retries: 1}
	err = lock.RunScheduled(stopping, period, 10*time.Minute, func(_ context.Context, run *tenure.JobRun) error {
		fmt.Println("sending the report for", run.Scheduled)
		return nil
	})
	if err != nil {
		log.Print(err)
	}
}
