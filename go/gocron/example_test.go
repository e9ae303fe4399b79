package gocron_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"example.com/tenure"
	tenurecron "example.com/tenure/gocron"
	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"
)

func ExampleLocker() {
	client, err := tenure.Open(redis.UniversalOptions{Addrs: []string{os.Getenv("REDIS_ADDR")}})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	// The hosts' clocks may differ by up to MinHold.
	locker := tenurecron.NewLocker(client, "jobs:", tenure.Options{MinHold: 500 * time.Millisecond})
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedLocker(locker))
	if err != nil {
		log.Fatal(err)
	}
	defer scheduler.Shutdown()

	reports := make(chan string, 100)
	everySecond := gocron.CronJob("* * * * * *", true)
	task := gocron.NewTask(func() { reports <- "one host has written the report" })
	if _, err := scheduler.NewJob(everySecond, task, gocron.WithName("report")); err != nil {
		log.Fatal(err)
	}
	scheduler.Start()
	fmt.Println(<-reports)
	// Output: one host has written the report
}

func ExampleElector() {
	client, err := tenure.Open(redis.UniversalOptions{Addrs: []string{os.Getenv("REDIS_ADDR")}})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	elector := tenurecron.NewElector(client.Lock("jobs:leader", tenure.Options{}))
	defer elector.Resign(context.Background())
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedElector(elector))
	if err != nil {
		log.Fatal(err)
	}
	defer scheduler.Shutdown()

	reports := make(chan string, 100)
	task := gocron.NewTask(func() { reports <- "the leader has written the report" })
	atOnce := gocron.WithStartAt(gocron.WithStartImmediately())
	if _, err := scheduler.NewJob(gocron.DurationJob(time.Hour), task, atOnce); err != nil {
		log.Fatal(err)
	}
	scheduler.Start()
	fmt.Println(<-reports)
	// Output: the leader has written the report
}
