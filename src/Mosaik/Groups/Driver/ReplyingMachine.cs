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
    private readonly List<TReply> _retained = [];
    private ulong _firstRetainedIndex;
    private ulong _lastDeliveredIndex;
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
        if (first >= _firstRetainedIndex && last < _firstRetainedIndex + (ulong)_retained.Count)
            waiting.Replies = CollectionsMarshal.AsSpan(_retained).Slice((int)(first - _firstRetainedIndex), (int)assigned.Count).ToArray();
        _lastDeliveredIndex = last;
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
        RetainAwaitedReplies(_replies.AsSpan(0, count), first, awaited);
        if (RecentReplies is { } recent && _replies is bool[] outcomes)
            recent.Add(first, outcomes.AsSpan(0, count));
        Array.Clear(_replies, 0, count);
    }

    private void EnsureCapacity(int count)
    {
        if (_replies.Length < count)
            Array.Resize(ref _replies, Math.Max(count, 2 * _replies.Length));
    }

    private void RetainAwaitedReplies(ReadOnlySpan<TReply> replies, ulong first, LogRange? awaited)
    {
        // Keep the replies from earlier batches only if the awaited range directly follows them. This happens when a call's commands span
        // several batches.
        if (awaited is not { } range || range.Start.Value != _firstRetainedIndex + (ulong)_retained.Count)
        {
            _retained.Clear();
            _lastDeliveredIndex = 0;
        }
        else if (_lastDeliveredIndex >= _firstRetainedIndex)
        {
            _retained.RemoveRange(0, (int)Math.Min((ulong)_retained.Count, _lastDeliveredIndex + 1 - _firstRetainedIndex));
        }

        if (awaited is not { } wanted)
            return;
        _firstRetainedIndex = wanted.Start.Value - (ulong)_retained.Count;
        var from = (int)(wanted.Start.Value - first);
        _retained.AddRange(replies.Slice(from, (int)wanted.Count));
    }
}
