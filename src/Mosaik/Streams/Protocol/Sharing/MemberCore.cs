using System.Diagnostics;
using System.Runtime.InteropServices;
using Mosaik.Waiting;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>What has become of a message on a member.</summary>
internal enum MessageOutcome
{
    /// <summary>The handler has returned, or the member's filter excludes the message.</summary>
    Finished,

    /// <summary>The member gives the message up.</summary>
    Skipped,

    /// <summary>The handler has been canceled, so another member must handle the message.</summary>
    Canceled,

    /// <summary>The attempt has failed, and the message waits for the next one.</summary>
    Failed,

    /// <summary>This member cannot read the message, which blocks its key until the producer recalls it.</summary>
    Unreadable,
}

/// <summary>The options of a member that its core applies.</summary>
/// <param name="HasKey">Whether the subscription has a key.</param>
/// <param name="Concurrency">The maximum number of workers.</param>
/// <param name="Window">The number of unacknowledged messages that each producer may send.</param>
/// <param name="BudgetBytes">The payload bytes of the unfinished messages of all producers, beyond which each may send only one.</param>
/// <param name="MaxAttempts">The attempts for each message, or zero if they depend on the outcomes of other messages.</param>
/// <param name="RetryDelay">The delay before the first retry.</param>
internal sealed record MemberLimits(bool HasKey, int Concurrency, int Window, long BudgetBytes, int MaxAttempts, TimeSpan RetryDelay);

/// <summary>
/// One member's side of a shared subscription, without I/O (docs/protocol/shared-failures.md). It decides which message runs next, so that the
/// messages of a key run one at a time and in order.
/// </summary>
/// <remarks>
/// <para>The messages of a key form a chain, whose head is ready, running or blocked. MemberCore.Retries.cs decides what follows a failure, and
/// MemberCore.Links.cs decides what the member tells each producer, and whose messages may start.</para>
/// <para>A <i>worker</i> is a loop of the driver that runs one handler at a time. It starts after <see cref="TryStartWorker"/>, alternates
/// <see cref="Take"/> and <see cref="Finish"/>, and exits when <see cref="Take"/> returns null. The caller serializes all calls.</para>
/// </remarks>
internal sealed partial class MemberCore<T>(MemberLimits limits, long firstGeneration)
{
    /// <summary>The longest interval between two calls of <see cref="Advance"/> while the member has work.</summary>
    public static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(100);

    private readonly bool _hasKey = limits.HasKey;
    private readonly Queue<Item> _ready = new();
    private readonly List<Item> _running = [];
    private readonly List<Item> _blocked = []; // the heads that wait for a retry, or are unreadable
    private readonly Dictionary<ulong, Item> _newestByKey = []; // the keys that have a chain; never enumerated
    private long _generation = firstGeneration;
    private long _receivedCount;
    private long _receivedCountAtTick;
    private long _unfinishedBytes;

    public int WorkerCount { get; private set; }

    public int UnfinishedCount { get; private set; }

    /// <summary>The monotonic time. The driver sets it before each <see cref="Take"/>, because the process can be paused during any handler.</summary>
    public TimeSpan Now { get; set; }

    /// <summary>Gives all later messages a new generation. One number for all producers spares a key with several producers a change per message.</summary>
    public void OnNewGeneration() => _generation++;

    /// <summary>Queues a message, or acknowledges it if it already has a final outcome. Returns false if the producer exceeds the window.</summary>
    public bool TryReceive(Item item, MessageOutcome? outcome)
    {
        var link = item.Link;
        if (link.IsDiscarding)
            return true; // the report that this member is leaving returns it
        var shift = link.AcceptsReports ? 1 : 0; // such a producer has a reserve for a member that needs other messages
        if ((link.UnfinishedCount + link.Acknowledgements.Count) >> shift >= limits.Window || link.UnfinishedBytes >> shift >= SharingWire.WindowBytes)
            return false;
        if (outcome is MessageOutcome.Finished or MessageOutcome.Skipped)
        {
            Acknowledge(item, outcome.Value);
            return true;
        }

        (item.Generation, item.Sequence, item.IsUnreadable) = (_generation, ++_receivedCount, outcome is not null);
        Count(item, 1);
        Enqueue(item);
        return true;
    }

    /// <summary>Returns whether the driver must start another worker.</summary>
    public bool TryStartWorker()
    {
        if (WorkerCount >= limits.Concurrency || WorkerCount - _running.Count >= _ready.Count)
            return false;
        WorkerCount++;
        return true;
    }

    /// <summary>Returns the worker's next message, or null if the worker must exit.</summary>
    public Item? Take()
    {
        while (_ready.TryDequeue(out var item))
        {
            var link = item.Link;
            if (!link.Lease.IsValid(Now))
            {
                link.Held.Add(item); // the other producers' messages of its key need not wait
                AdvanceChain(item);
            }
            else if (!item.IsUnreadable)
            {
                item.FailureCountAtStart = _firstFailureCount;
                _running.Add(item);
                CheckInvariants();
                return item;
            }
            else
            {
                link.Unreadable.Add(item.Slot);
                _blocked.Add(item);
            }
        }

        WorkerCount--;
        CheckInvariants();
        return null;
    }

    /// <summary>Records the outcome of a running message. Returns true if its link's sender must be woken.</summary>
    public bool Finish(Item item, MessageOutcome outcome)
    {
        var link = item.Link;
        _running.Remove(item);
        if (outcome == MessageOutcome.Finished)
        {
            OnSucceeded(item);
        }
        else if (outcome == MessageOutcome.Failed && !link.IsDiscarding)
        {
            _blocked.Add(item);
            return false;
        }

        Count(item, -1);
        AdvanceChain(item);
        if (link.IsClosed)
            return false;
        Acknowledge(item, outcome);
        return link.Acknowledgements.Count == 1 || link.MustReportLeaving;
    }

    /// <summary>
    /// Releases the retries that are due, and updates the member's health. Returns when to call it again, or null if only a message or a change of
    /// the links requires that.
    /// </summary>
    /// <param name="isNodeReady">Whether the node's components are usable.</param>
    public TimeSpan? Advance(bool isNodeReady)
    {
        var dueAt = ReleaseRetries();
        UpdateHealth(isNodeReady);
        _isOverBudget = _unfinishedBytes >= limits.BudgetBytes;
        var isBusy = UnfinishedCount > 0 || _receivedCount != _receivedCountAtTick || !isNodeReady;
        _receivedCountAtTick = _receivedCount;
        CheckInvariants();
        return isBusy ? dueAt : null;
    }

    private static void Acknowledge(Item item, MessageOutcome outcome)
    {
        if (outcome is MessageOutcome.Canceled or MessageOutcome.Failed)
            item.Link.MustReportLeaving = true;
        else
            item.Link.Acknowledgements.Add(outcome == MessageOutcome.Skipped ? item.Slot | SharingWire.SkippedFlag : item.Slot);
    }

    private void Count(Item item, int change)
    {
        var (link, bytes) = (item.Link, change * item.Bytes);
        (link.UnfinishedCount, link.UnfinishedBytes) = (link.UnfinishedCount + change, link.UnfinishedBytes + bytes);
        (UnfinishedCount, _unfinishedBytes) = (UnfinishedCount + change, _unfinishedBytes + bytes);
        item.Failure?.IsOver = true; // a message has no failure yet when it is added
    }

    private void Enqueue(Item item)
    {
        if (_hasKey)
        {
            ref var newest = ref CollectionsMarshal.GetValueRefOrAddDefault(_newestByKey, item.Key, out _);
            (var previous, newest) = (newest, item);
            if (previous is not null)
            {
                previous.Next = item;
                return;
            }
        }

        _ready.Enqueue(item);
    }

    private void AdvanceChain(Item head)
    {
        if (head.Next is { } next)
            _ready.Enqueue(next);
        else if (_hasKey)
            _newestByKey.Remove(head.Key);
        head.Next = null;
    }

    /// <summary>Takes a link's messages that are not running out of their chains, and returns them in the order of their arrival.</summary>
    private List<Item> Withdraw(Link link, Predicate<Item> isSelected)
    {
        var withdrawn = link.Held.FindAll(isSelected);
        link.Held.RemoveAll(isSelected);
        if (withdrawn.Count + link.Held.Count < link.UnfinishedCount)
        {
            foreach (var head in _running.Concat(_ready).Concat(_blocked))
                WithdrawFollowers(head);
            Item[] ready = [.. _ready];
            _ready.Clear();
            foreach (var head in ready.Where(head => !TryWithdrawHead(head)))
                _ready.Enqueue(head);
            _blocked.RemoveAll(TryWithdrawHead);
        }

        withdrawn.Sort(static (a, b) => a.Sequence.CompareTo(b.Sequence));
        return withdrawn;

        void WithdrawFollowers(Item last)
        {
            while (last.Next is { } item)
            {
                if (item.Link == link && isSelected(item))
                {
                    (last.Next, item.Next) = (item.Next, null);
                    withdrawn.Add(item);
                }
                else
                {
                    last = item;
                }
            }

            if (_hasKey)
                _newestByKey[last.Key] = last;
        }

        bool TryWithdrawHead(Item head)
        {
            if (head.Link != link || !isSelected(head))
                return false;
            withdrawn.Add(head);
            AdvanceChain(head);
            return true;
        }
    }

    [Conditional("CHECKED")]
    private void CheckInvariants()
    {
        Invariant.Holds(_running.Count <= WorkerCount && WorkerCount <= limits.Concurrency && _unfinishedBytes >= 0);
        Invariant.Holds(_ready.Count + _running.Count + _blocked.Count <= UnfinishedCount);
        Invariant.Holds(!_hasKey || _newestByKey.Count == _ready.Count + _running.Count + _blocked.Count, "each chain has one head");
    }

    /// <summary>A received message.</summary>
    internal sealed class Item(Link link, uint slot, ulong key, T value, int bytes)
    {
        public Link Link { get; } = link;

        public uint Slot { get; } = slot;

        public ulong Key { get; } = key;

        public T Value { get; } = value;

        public int Bytes { get; } = bytes;

        public long Generation { get; set; }

        /// <summary>The encoded trace context of the message's writer, if it has one.</summary>
        public byte[]? Trace { get; init; }

        /// <summary>The position in the order in which the messages of all producers have arrived.</summary>
        public long Sequence { get; set; }

        /// <summary>How many messages had failed on this member when the latest attempt started.</summary>
        public long FailureCountAtStart { get; set; }

        /// <summary>The record of the failed attempts, or null if there are none.</summary>
        public Failure? Failure { get; set; }

        public bool IsUnreadable { get; set; }

        /// <summary>The next message with the same key.</summary>
        public Item? Next { get; set; }
    }
}
