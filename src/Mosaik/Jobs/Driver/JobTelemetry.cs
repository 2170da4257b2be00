using System.Diagnostics;
using System.Globalization;
using Mosaik.Diagnostics;
using Mosaik.Groups.Driver;
using Mosaik.Jobs.Protocol;

namespace Mosaik.Jobs.Driver;

/// <summary>The metrics and spans of a work queue, named after OpenTelemetry's semantic conventions for messaging.</summary>
internal sealed class JobTelemetry
{
    private const string GroupTag = "messaging.consumer.group.name";

    private readonly GroupsContext _context;
    private readonly string _queue, _network;
    private readonly GuardedCounter _sent, _consumed;
    private readonly GuardedHistogram _sendDuration, _processDuration;
    private readonly GuardedGauge _jobs, _age, _workers, _size;
    private IReadOnlyList<ConsumerGroupStatistics> _recorded = [];

    public JobTelemetry(GroupsContext context, string queue)
    {
        (_context, _queue, _network) = (context, queue, context.NetworkId.ToString("S", null));
        var meter = context.Meter;
        _sent = meter.CreateCounter<long>("messaging.client.sent.messages", "{message}", "Jobs that this node has tried to enqueue.");
        _consumed = meter.CreateCounter<long>("messaging.client.consumed.messages", "{message}", "Jobs that were delivered to a worker of this node.");
        _sendDuration = meter.CreateHistogram("messaging.client.operation.duration", "s", "Time to enqueue a job.", tags: null, GuardedHistogram.Seconds);
        _processDuration = meter.CreateHistogram("messaging.process.duration", "s", "Time that a handler has run.", tags: null, GuardedHistogram.Seconds);
        _jobs = meter.CreateGauge<long>("mosaik.jobs.backlog", null, "Jobs of a consumer group, by state.");
        _age = meter.CreateGauge<long>("mosaik.jobs.oldest.age", "s", "How long the oldest waiting job of a consumer group has been due.");
        _workers = meter.CreateGauge<long>("mosaik.jobs.workers", null, "Processes that have a worker in a consumer group.");
        _size = meter.CreateGauge<long>("mosaik.jobs.size", "By", "Bytes of a work queue that count against MaxBytes.");
    }

    public bool HasGaugeListener => _jobs.Enabled || _age.Enabled || _workers.Enabled || _size.Enabled;

    public Activity? StartSend() => Tracing.IsOn ? Tracing.Begin($"send {_queue}", ActivityKind.Producer, default, TagsOf("send")) : null;

    public void EndSend(Activity? span, TimeSpan startedAt, Exception? error)
    {
        var tags = TagsOf("send", errorType: error?.GetType().FullName);
        _sent.Add(1, tags);
        _sendDuration.Record((_context.Now - startedAt).TotalSeconds, tags);
        Tracing.End(span, error);
    }

    /// <summary>
    /// Starts the span for a job attempt as a child of the span that enqueued the job, and sets the new span as <c>Activity.Current</c>.
    /// </summary>
    public Activity? StartProcess(Assignment attempt)
    {
        var tags = TagsOf("process", attempt.Group);
        _consumed.Add(1, tags);
        if (!Tracing.IsOn)
            return null;
        var body = new JobBody(attempt.Job.Body);
        var header = JobBody.TextOf(body.TraceState);
        var hasParent = ActivityContext.TryParse(JobBody.TextOf(body.TraceParent), JobBaggage.StateOf(header), isRemote: true, out var parent);
        tags.Add("messaging.message.id", attempt.Job.Number.ToString(CultureInfo.InvariantCulture));
        var span = Tracing.Begin($"process {_queue}", ActivityKind.Consumer, hasParent ? parent : default, tags, hasParent ? [new(parent)] : null);
        JobBaggage.Restore(header, span);
        return Activity.Current = span;
    }

    public void EndProcess(Activity? span, string group, TimeSpan startedAt, (string? Type, string Message)? error)
    {
        _processDuration.Record((_context.Now - startedAt).TotalSeconds, TagsOf("process", group, error?.Type));
        if (error is var (type, message))
            span?.SetStatus(ActivityStatusCode.Error, message).SetTag("error.type", type);
        Tracing.End(span);
    }

    /// <summary>Records the gauges. The gauges of removed consumer groups are set to zero.</summary>
    public void Record(WorkQueueStatistics statistics)
    {
        _size.Record(statistics.Bytes, TagsOf(null));
        var removed = _recorded.Select(static group => new ConsumerGroupStatistics { Name = group.Name });
        foreach (var group in statistics.ConsumerGroups.UnionBy(removed, static group => group.Name, StringComparer.Ordinal))
        {
            var tags = TagsOf(null, group.Name);
            _age.Record((long)group.OldestAge.TotalSeconds, tags);
            _workers.Record(group.Workers, tags);
            foreach (var (state, count) in new[] { ("waiting", group.Waiting), ("delayed", group.Delayed), ("running", group.Running), ("dead", group.DeadLetters) })
                _jobs.Record(count, [.. tags, new("state", state)]);
        }

        _recorded = statistics.ConsumerGroups;
    }

    private TagList TagsOf(string? operation, string? group = null, string? errorType = null)
    {
        var tags = new TagList { { "network", _network }, { "messaging.system", "mosaik" }, { "messaging.destination.name", _queue } };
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
