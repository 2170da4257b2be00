using System.Runtime.InteropServices;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Adapts a state machine that returns replies. If a local caller is waiting for a reply, the adapter retains the reply until the call
/// completes.
/// </summary>
internal sealed class ReplyingMachine<TCommand, TQuery, TResult, TReply>(
    IStateMachine<TCommand, TQuery, TResult, TReply> machine, Func<IStateMachine<TCommand, TQuery, TResult, TReply>>? factory, DatumFormat format)
    : GroupMachine<TCommand, TQuery, TResult>(machine, factory, format)
{
    // The retained replies for consecutive log indexes, starting at _firstRetainedIndex. Replies up to _lastDeliveredIndex are no longer
    // needed.
    private readonly List<TReply> _kept = [];
    private ulong _firstKept;
    private ulong _answered;
    private TReply[] _replies = [];

    /// <inheritdoc/>
    public override bool HasReplies => true;

    private protected override bool AppliesInPlace { get; } = machine is IInPlaceMachine<TReply>;

    /// <inheritdoc/>
    public override void DeliverReplies(object call, LogRange assigned)
    {
        base.DeliverReplies(call, assigned);
        if (call is not ReplyCall<TReply> waiting)
            return;
        var (first, last) = (assigned.Start.Value, assigned.End.Value);
        if (first >= _firstKept && last < _firstKept + (ulong)_kept.Count)
            waiting.Replies = CollectionsMarshal.AsSpan(_kept).Slice((int)(first - _firstKept), (int)assigned.Count).ToArray();
        _answered = last;
    }

    private protected override void Apply(ReadOnlySpan<TCommand> commands, ReadOnlySpan<ReadOnlyMemory<byte>> entries, int offset, in ApplyContext context)
    {
        EnsureCapacity(offset + commands.Length);
        var replies = _replies.AsSpan(offset, commands.Length);
        if (AppliesInPlace)
            ((IInPlaceMachine<TReply>)Machine).ApplyInPlace(entries, replies, context);
        else
            ((IStateMachine<TCommand, TQuery, TResult, TReply>)Machine).ApplyBatch(commands, replies, context); // the constructor accepts only this type
    }

    private protected override object? ReplyTo(int offset) => _replies[offset];

    private protected override void EndBatch(int count, ulong first, LogRange? awaited)
    {
        EnsureCapacity(count);
        Keep(_replies.AsSpan(0, count), first, awaited);
        if (RecentReplies is { } recent && _replies is bool[] outcomes)
            recent.Add(first, outcomes.AsSpan(0, count));
        Array.Clear(_replies, 0, count);
    }

    private void EnsureCapacity(int count)
    {
        if (_replies.Length < count)
            Array.Resize(ref _replies, Math.Max(count, 2 * _replies.Length));
    }

    private void Keep(ReadOnlySpan<TReply> replies, ulong first, LogRange? awaited)
    {
        // Keep the replies from earlier batches only if the awaited range directly follows them. This happens when a call's commands span
        // several batches.
        if (awaited is not { } range || range.Start.Value != _firstKept + (ulong)_kept.Count)
        {
            _kept.Clear();
            _answered = 0;
        }
        else if (_answered >= _firstKept)
        {
            _kept.RemoveRange(0, (int)Math.Min((ulong)_kept.Count, _answered + 1 - _firstKept));
        }

        if (awaited is not { } wanted)
            return;
        _firstKept = wanted.Start.Value - (ulong)_kept.Count;
        var from = (int)(wanted.Start.Value - first);
        _kept.AddRange(replies.Slice(from, (int)wanted.Count));
    }
}
