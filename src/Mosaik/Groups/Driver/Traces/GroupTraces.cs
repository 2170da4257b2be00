using System.Diagnostics;
using Mosaik.Diagnostics;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol.Traces;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Traces;

/// <summary>
/// Creates tracing spans for the commands that this member applies. Each span belongs to the trace of the caller that submitted the
/// command. Used only on the group's event loop, and only while a trace listener is attached.
/// </summary>
internal sealed class GroupTraces(GroupContext context, GroupBonds members, Func<bool> isLeader)
{
    private readonly TraceCorrelator _correlator = new();
    private TagList _labels; // the tags that all spans share, created on first use
    private long _dropped;

    /// <summary>The type of the state machine. It is set when the group is joined.</summary>
    public Type? Machine { get; set; }

    /// <inheritdoc cref="TraceCorrelator.NextDeadline"/>
    public TimeSpan NextDeadline => _correlator.NextDeadline;

    public void OnApplied(LogRange range, Term term, DateTimeOffset from, DateTimeOffset to)
    {
        Invariant.Holds(context.Loop.IsCurrent);
        _correlator.OnApplied(new AppliedBatch(term, range, from, to, isLeader()), context.Now);
        EmitSpans();
    }

    /// <summary>Records that the last command of a local call has just been applied.</summary>
    public void OnExecuted(CallTrace call, LogRange range)
    {
        Invariant.Holds(context.Loop.IsCurrent);
        if (_correlator.Find(range.End) is not { } batch)
            return; // the listener was attached after the batch was applied
        call.Committed(range, batch.Term, batch.From);
        ShareContext(call, range, batch.Term);
    }

    /// <summary>
    /// Records that the leader has appended the commands of a local <c>FeedAsync</c> call. Such a call completes before its commands are
    /// applied.
    /// </summary>
    public void OnFed(CallTrace call, LogRange range, Term term)
    {
        Invariant.Holds(context.Loop.IsCurrent);
        call.SetPosition(range, term);
        ShareContext(call, range, term);
    }

    /// <summary>Adds the trace contexts that other nodes have sent for their commands.</summary>
    public void Add(IEnumerable<TraceRecord> records)
    {
        Invariant.Holds(context.Loop.IsCurrent);
        foreach (var record in records)
            _correlator.Add(record, context.Now);
        EmitSpans();
    }

    /// <summary>
    /// Expires applied batches and trace contexts that could not be matched with each other in time. Runs in every loop iteration.
    /// </summary>
    public void Advance()
    {
        Invariant.Holds(context.Loop.IsCurrent);
        if (_correlator.IsEmpty)
            return;
        _correlator.Advance(context.Now);
        EmitSpans();
    }

    public void Flush()
    {
        _correlator.Flush();
        EmitSpans();
    }

    private void ShareContext(CallTrace call, LogRange range, Term term)
    {
        var record = new TraceRecord(context.GroupId, term, range, call.Context);
        _correlator.Add(record, context.Now);
        EmitSpans();
        if (call.Context.TraceFlags.HasFlag(ActivityTraceFlags.Recorded) && context.Node.Traces is { } sender)
            context.Metrics.TraceRecordsDropped(sender.Send(members, record));
    }

    private void EmitSpans()
    {
        foreach (var (parent, batch) in _correlator.Spans)
            EmitSpan(parent, batch);
        _correlator.Spans.Clear();
        context.Metrics.TraceRecordsDropped(_correlator.Dropped - _dropped);
        _dropped = _correlator.Dropped;
    }

    private void EmitSpan(ActivityContext parent, in AppliedBatch batch)
    {
        if (_labels.Count == 0)
        {
            _labels.Add("mosaik.network", context.NetworkId.ToString("S", null));
            _labels.Add("mosaik.group", context.GroupId.ToString("S", null));
            _labels.Add("mosaik.node", context.LocalId.ToString("S", null));
            _labels.Add("mosaik.node.name", context.Node.LocalName);
            if (context.GroupId.Name is { } name)
                _labels.Add("mosaik.name", name);
        }

        var labels = _labels;
        labels.Add("mosaik.leader", batch.IsLeader);
        labels.Add("mosaik.term", (long)batch.Term.Value);
        labels.Add("mosaik.index.first", (long)batch.Range.Start.Value);
        labels.Add("mosaik.index.last", (long)batch.Range.End.Value);
        Tracing.Add($"apply {Machine?.Name}", parent, batch.From, batch.To, labels);
    }
}
