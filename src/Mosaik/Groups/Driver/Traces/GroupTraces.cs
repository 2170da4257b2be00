using System.Diagnostics;
using Mosaik.Diagnostics;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol.Traces;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Traces;

/// <summary>
/// The spans of what this member applies, each in the trace of its caller. Belongs to the group's loop, and is used only while somebody
/// listens.
/// </summary>
internal sealed class GroupTraces(GroupContext context, GroupBonds members, Func<bool> isLeader)
{
    private readonly TraceLedger _ledger = new();
    private TagList _labels; // those of every span; made for the first one
    private long _dropped;

    /// <summary>The type of the machine. Set when the group is joined.</summary>
    public Type? Machine { get; set; }

    /// <inheritdoc cref="TraceLedger.NextDeadline"/>
    public TimeSpan NextDeadline => _ledger.NextDeadline;

    /// <summary>Commands were applied.</summary>
    public void Applied(LogRange range, Term term, DateTimeOffset from, DateTimeOffset to)
    {
        Invariant.Holds(context.Loop.IsCurrent);
        _ledger.Applied(new AppliedBatch(term, range, from, to, isLeader()), context.Now);
        MakeSpans();
    }

    /// <summary>A call of this node is committed and applied, the last of it just now.</summary>
    public void Executed(CallTrace call, LogRange range)
    {
        Invariant.Holds(context.Loop.IsCurrent);
        if (_ledger.Find(range.End) is not { } batch)
            return; // the listener came later
        call.Committed(range, batch.Term, batch.From);
        Tell(call, range, batch.Term);
    }

    /// <summary>A call of this node is in the leader's log. When it is applied, here as elsewhere, its caller has gone on.</summary>
    public void Fed(CallTrace call, LogRange range, Term term)
    {
        Invariant.Holds(context.Loop.IsCurrent);
        call.SetPosition(range, term);
        Tell(call, range, term);
    }

    /// <summary>Other nodes say to which traces commands belong.</summary>
    public void Add(IEnumerable<TraceNote> notes)
    {
        Invariant.Holds(context.Loop.IsCurrent);
        foreach (var note in notes)
            _ledger.Add(note, context.Now);
        MakeSpans();
    }

    /// <summary>At each turn of the loop: gives up what has waited long enough.</summary>
    public void Advance()
    {
        Invariant.Holds(context.Loop.IsCurrent);
        if (_ledger.IsEmpty)
            return;
        _ledger.Advance(context.Now);
        MakeSpans();
    }

    /// <summary>The group has ended on this node.</summary>
    public void End()
    {
        _ledger.End();
        MakeSpans();
    }

    private void Tell(CallTrace call, LogRange range, Term term)
    {
        var note = new TraceNote(context.GroupId, term, range, call.Context);
        _ledger.Add(note, context.Now);
        MakeSpans();
        if (call.Context.TraceFlags.HasFlag(ActivityTraceFlags.Recorded) && context.Node.Traces is { } others)
            context.Metrics.TraceNotesDropped(others.Tell(members, note));
    }

    private void MakeSpans()
    {
        foreach (var (parent, batch) in _ledger.Spans)
            MakeSpan(parent, batch);
        _ledger.Spans.Clear();
        context.Metrics.TraceNotesDropped(_ledger.Dropped - _dropped);
        _dropped = _ledger.Dropped;
    }

    private void MakeSpan(ActivityContext parent, in AppliedBatch batch)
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
