using System.Diagnostics;
using System.Globalization;
using Mosaik.Diagnostics;
using Mosaik.Groups.Driver;
using Mosaik.Jobs.Protocol;

namespace Mosaik.Jobs.Driver;

/// <summary>The metrics and spans of a work queue, named after OpenTelemetry's semantic conventions for messaging.</summary>
internal sealed class JobTelemetry(GroupsContext context, string queue)
{
    private const string GroupTag = "messaging.consumer.group.name";

    private readonly string _network = context.NetworkId.ToString("S", null);
    private readonly GuardedCounter _sentCounter = context.Meter.CreateCounter<long>(
        "messaging.client.sent.messages", "{message}", "Jobs that this node has tried to enqueue.");
    private readonly GuardedCounter _consumedCounter = context.Meter.CreateCounter<long>(
        "messaging.client.consumed.messages", "{message}", "Jobs that were delivered to a worker of this node.");
    private readonly GuardedHistogram _sendDuration = context.Meter.CreateHistogram(
        "messaging.client.operation.duration", "s", "Time to enqueue a job.", tags: null, GuardedHistogram.SecondsBuckets);
    private readonly GuardedHistogram _processDuration = context.Meter.CreateHistogram(
        "messaging.process.duration", "s", "Time that a handler has run.", tags: null, GuardedHistogram.SecondsBuckets);
    private readonly GuardedGauge _backlogGauge = context.Meter.CreateGauge<long>("mosaik.jobs.backlog", null, "Jobs of a consumer group, by state.");
    private readonly GuardedGauge _ageGauge = context.Meter.CreateGauge<long>(
        "mosaik.jobs.oldest.age", "s", "How long the oldest waiting job of a consumer group has been due.");
    private readonly GuardedGauge _workersGauge = context.Meter.CreateGauge<long>(
        "mosaik.jobs.workers", null, "Processes that have a worker in a consumer group.");
    private readonly GuardedGauge _sizeGauge = context.Meter.CreateGauge<long>(
        "mosaik.jobs.size", "By", "Bytes of a work queue that count against MaxBytes.");
    private IReadOnlyList<ConsumerGroupStatistics> _lastRecordedGroups = [];

    public bool HasGaugeListener => _backlogGauge.Enabled || _ageGauge.Enabled || _workersGauge.Enabled || _sizeGauge.Enabled;

    public Activity? StartSend() => Tracing.IsEnabled ? Tracing.StartSpan($"send {queue}", ActivityKind.Producer, default, CreateTags("send")) : null;

    public void EndSend(Activity? span, TimeSpan startedAt, Exception? error)
    {
        var tags = CreateTags("send", errorType: error?.GetType().FullName);
        _sentCounter.Add(1, tags);
        _sendDuration.Record((context.Now - startedAt).TotalSeconds, tags);
        Tracing.StopSpan(span, error);
    }

    /// <summary>
    /// Starts the span for a job attempt as a child of the span that enqueued the job, and sets the new span as <c>Activity.Current</c>.
    /// </summary>
    public Activity? StartProcess(Assignment attempt)
    {
        var tags = CreateTags("process", attempt.Group);
        _consumedCounter.Add(1, tags);
        if (!Tracing.IsEnabled)
            return null;
        var body = new JobBody(attempt.Job.Body);
        var header = JobBody.ToStringOrNull(body.TraceState); // holds both the trace state and the baggage
        var traceParent = JobBody.ToStringOrNull(body.TraceParent);
        var hasParent = ActivityContext.TryParse(traceParent, TraceBaggage.GetTraceState(header), isRemote: true, out var parent);
        tags.Add("messaging.message.id", attempt.Job.Number.ToString(CultureInfo.InvariantCulture));
        var span = Tracing.StartSpan($"process {queue}", ActivityKind.Consumer, hasParent ? parent : default, tags, hasParent ? [new(parent)] : null);
        TraceBaggage.Restore(header, span);
        return Activity.Current = span;
    }

    public void EndProcess(Activity? span, string group, TimeSpan startedAt, (string? Type, string Message)? error)
    {
        _processDuration.Record((context.Now - startedAt).TotalSeconds, CreateTags("process", group, error?.Type));
        if (error is var (type, message))
            span?.SetStatus(ActivityStatusCode.Error, message).SetTag("error.type", type);
        Tracing.StopSpan(span);
    }

    /// <summary>Records the gauges. The gauges of removed consumer groups are set to zero.</summary>
    public void Record(WorkQueueStatistics statistics)
    {
        _sizeGauge.Record(statistics.Bytes, CreateTags(operation: null));
        var zeroedGroups = _lastRecordedGroups.Select(static group => new ConsumerGroupStatistics { Name = group.Name });
        foreach (var group in statistics.ConsumerGroups.UnionBy(zeroedGroups, static group => group.Name, StringComparer.Ordinal))
        {
            var tags = CreateTags(operation: null, group.Name);
            _ageGauge.Record((long)group.OldestAge.TotalSeconds, tags);
            _workersGauge.Record(group.Workers, tags);
            var counts = new[] { ("waiting", group.Waiting), ("delayed", group.Delayed), ("running", group.Running), ("dead", group.DeadLetters) };
            foreach (var (state, count) in counts)
                _backlogGauge.Record(count, [.. tags, new("state", state)]);
        }

        _lastRecordedGroups = statistics.ConsumerGroups;
    }

    private TagList CreateTags(string? operation, string? group = null, string? errorType = null)
    {
        var tags = new TagList { { "network", _network }, { "messaging.system", "mosaik" }, { "messaging.destination.name", queue } };
        if (operation is not null)
        {
            tags.Add("messaging.operation.name", operation);
            tags.Add("messaging.operation.type", operation);
        }

        if (group is not null)
            tags.Add(GroupTag, group);
        if (errorType is not null)
            tags.Add("error.type", errorType);
        return tags;
    }
}
