package files

import (
	"cmp"
	"math"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/cron"
	"github.com/understudy-ha/understudy/bootstrap/components/files/records"
	"github.com/understudy-ha/understudy/plugins/component"
)

// LatestOptions returns the options that ReadLatestConfig reads.
func LatestOptions() []component.Option {
	shared := slices.DeleteFunc(ConsumerOptions(""), func(o component.Option) bool {
		return !slices.Contains([]string{"stream", "batch", "charset", "charset-fallback"}, o.Name)
	})
	return slices.Concat([]component.Option{
		{Name: "poll", Type: component.TypeDuration, Default: "1h", Min: "10ms", Doc: "The pause between two polls. The first is at the start."},
		{Name: "schedule", Type: component.TypeString, Doc: "The [times of the polls](files.md#read-on-a-schedule), in place of `poll`."},
		{Name: "timezone", Type: component.TypeString, Doc: "The zone of `schedule`, such as `Europe/Berlin`; by default the node's."},
		{Name: "max-size", Type: component.TypeSize, Default: "60MiB", Doc: "The largest record, or the largest file that is not streamed."},
	}, records.Options(), []component.Option{
		{Name: "if-grown", Type: component.TypeString, Default: grownReread, Choices: []string{grownContinue, grownReread},
			Doc: "With `records`: whether a file that [has grown](files.md#files-that-change) delivers only its new records, or all."},
		{Name: "last-line", Type: component.TypeString, Choices: []string{lastLineFail, lastLineDeliver},
			Doc: "With `records`: what happens to a last line without a line break. The default is `fail` with `if-grown: continue`, and else `deliver`."},
	}, shared)
}

// ReadLatestConfig is ReadConsumerConfig for LatestOptions.
func ReadLatestConfig(options *component.Config, env component.Env) ConsumerConfig {
	config := readCommonConfig(options, env)
	config.Schedule = ReadLatestSchedule(options)
	if config.Schedule != nil && options.Has("poll") {
		options.Errorf("schedule", "want either poll or schedule, not both")
	}
	for _, name := range []string{"if-grown", "last-line"} {
		if config.Records == nil && options.Has(name) {
			options.Errorf(name, "is for records")
		}
	}
	config.Keep, config.Rereads = true, options.String("if-grown") == grownReread
	usual := lastLineFail
	if config.Rereads {
		usual = lastLineDeliver
	}
	config.LastLine = cmp.Or(options.String("last-line"), usual)
	return config
}

// ReadLatestSchedule returns nil without that option.
func ReadLatestSchedule(options *component.Config) component.Schedule {
	return cron.ReadSchedule(options, cron.ParseCrontab)
}

// largestFile returns the size above which a file cannot be delivered.
func (c *ConsumerConfig) largestFile() int64 {
	if c.byReference(math.MaxInt64) {
		return math.MaxInt64
	}
	return c.MaxSize
}
