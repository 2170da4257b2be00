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
/// <remarks>
/// Log entries carry no trace context. The submitting node sends the context separately, as a <see cref="TraceRecord"/> that names the log
/// range of its commands. The <see cref="TraceCorrelator"/> matches these records with the applied batches, whichever arrives first.
/// </remarks>
internal sealed class GroupTraces(GroupContext context, GroupBonds members, Func<bool> isLeader)
{
    private readonly TraceCorrelator _correlator = new();
    private TagList _commonTags; // the tags that all spans share, created on first use
    private long _reportedDropCount;

    /// <inheritdoc cref="TraceCorrelator.NextDeadline"/>
    public TimeSpan NextDeadline => _correlator.NextDeadline;

    public void OnApplied(LogRange range, Term term, DateTimeOffset startedAt, DateTimeOffset endedAt)
    {
        Invariant.Holds(context.Loop.IsCurrent);
        _correlator.OnApplied(new AppliedBatch(term, range, startedAt, endedAt, isLeader()), context.Now);
        EmitSpans();
    }

    /// <summary>Records that the last command of a local call has just been applied.</summary>
    public void OnExecuted(CallTrace call, LogRange range)
    {
        Invariant.Holds(context.Loop.IsCurrent);
        if (_correlator.Find(range.End) is not { } batch)
            return; // the listener was attached after the batch was applied
        call.OnCommitted(range, batch.Term, batch.StartedAt);
        PropagateContext(call, range, batch.Term);
    }

    /// <summary>
    /// Records that the leader has appended the commands of a local <c>FeedAsync</c> call. Such a call completes before its commands are
    /// applied.
    /// </summary>
    public void OnFeedAppended(CallTrace call, LogRange range, Term term)
    {
        Invariant.Holds(context.Loop.IsCurrent);
        call.SetPosition(range, term);
        PropagateContext(call, range, term);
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

    private void PropagateContext(CallTrace call, LogRange range, Term term)
    {
        var record = new TraceRecord(context.GroupId, term, range, call.Context);
        _correlator.Add(record, context.Now);
        EmitSpans();
        if (call.Context.TraceFlags.HasFlag(ActivityTraceFlags.Recorded) && context.NodeContext.Traces is { } sender)
            context.Metrics.RecordDroppedTraceRecords(sender.Send(members, record));
    }

    private void EmitSpans()
    {
        foreach (var (parent, batch) in _correlator.Spans)
            EmitSpan(parent, batch);
        _correlator.Spans.Clear();
        context.Metrics.RecordDroppedTraceRecords(_correlator.DroppedCount - _reportedDropCount);
        _reportedDropCount = _correlator.DroppedCount;
    }

    private void EmitSpan(ActivityContext parent, in AppliedBatch batch)
    {
        if (_commonTags.Count == 0)
        {
            _commonTags.Add("mosaik.network", context.NetworkId.ToString("S", null));
            _commonTags.Add("mosaik.group", context.GroupId.ToString("S", null));
            _commonTags.Add("mosaik.node", context.LocalId.ToString("S", null));
            _commonTags.Add("mosaik.node.name", context.NodeContext.LocalName);
            if (context.GroupId.Name is { } name)
                _commonTags.Add("mosaik.name", name);
        }

        var tags = _commonTags;
        tags.Add("mosaik.leader", batch.IsLeader);
        tags.Add("mosaik.term", (long)batch.Term.Value);
        tags.Add("mosaik.index.first", (long)batch.Range.Start.Value);
        tags.Add("mosaik.index.last", (long)batch.Range.End.Value);
        Tracing.RecordSpan($"apply {context.ApplyWatchdog.StateMachineType?.Name}", parent, batch.StartedAt, batch.FinishedAt, tags);
    }
}
