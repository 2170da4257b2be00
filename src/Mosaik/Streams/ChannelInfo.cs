using System.Runtime.CompilerServices;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Streams;

/// <summary>
/// The state of a channel, which is one consumer's subscription to one producer. Each new subscription by the same peer
/// has a new object.
/// </summary>
/// <remarks>This class is thread-safe. Each property returns its value at the time it is read.</remarks>
public sealed class ChannelInfo
{
    private readonly Lock _lock = new();
    private readonly Completion _terminated;
    private readonly TimeProvider _time;
    private readonly TaskScheduler _scheduler;
    private Completion? _changeSignal;
    private volatile int _state;
    private long _connectedAt;
    private long _messageCount;
    private long _bytes;
    private long _droppedCount;
    private long _undeliveredCount;
    private long _undeliveredBytes;
    private CloseCode? _closeReason;

    internal ChannelInfo(
        long generation, StreamId streamId, PeerId producer, PeerId consumer, PeerEntry peer,
        TimeProvider time, TaskScheduler scheduler, Criteria? criteria = null)
    {
        Criteria = criteria ?? Criteria.Default;
        _scheduler = scheduler;
        Generation = generation;
        StreamId = streamId;
        ProducerId = producer;
        ConsumerId = consumer;
        Peer = CurrentPeer = peer;
        _time = time;
        _terminated = new Completion(scheduler);
    }

    /// <summary>The id of the stream.</summary>
    public StreamId StreamId { get; }

    /// <summary>The id of the producing node.</summary>
    public PeerId ProducerId { get; }

    /// <summary>The id of the consuming node.</summary>
    public PeerId ConsumerId { get; }

    /// <summary>The filter that the consumer subscribed with.</summary>
    public Criteria Criteria { get; }

    /// <summary>The remote node's peer entry at the time of subscription. The catalog has the current entry.</summary>
    public PeerEntry Peer { get; }

    /// <summary>The current state of the channel.</summary>
    public ChannelState State => (ChannelState)_state;

    /// <summary>Whether the channel is currently connected and can deliver messages.</summary>
    public bool IsConnected => State == ChannelState.Connected;

    /// <summary>
    /// The application code with which the channel was closed. Null while the channel is open, or if no code was given.
    /// </summary>
    public CloseCode? CloseReason => State == ChannelState.Terminated ? _closeReason : null;

    /// <summary>
    /// The number of messages passed to the transport (on the producer) or received (on the consumer). When a slow
    /// consumer is disconnected, its unacknowledged messages move from this count to <see cref="Dropped"/>.
    /// </summary>
    public long Datums => Volatile.Read(ref _messageCount) - Volatile.Read(ref _undeliveredCount);

    /// <summary>
    /// The payload bytes of the messages counted in <see cref="Datums"/>, excluding each message's 4-byte length
    /// prefix.
    /// </summary>
    public long Bytes => Volatile.Read(ref _bytes) - Volatile.Read(ref _undeliveredBytes);

    /// <summary>
    /// On the producer, the number of messages that the consumer missed because it lagged or was disconnected for
    /// lagging. Together with <see cref="Datums"/>, it accounts for all messages intended for the consumer.
    /// </summary>
    public long Dropped => Volatile.Read(ref _droppedCount);

    /// <summary>How long the channel has been connected, or null if it is not connected.</summary>
    public TimeSpan? Uptime =>
        IsConnected ? _time.GetElapsedTime(Volatile.Read(ref _connectedAt)) : null;

    /// <summary>A snapshot of the channel's counters and uptime, for display.</summary>
    public StreamStats Stats => new(Datums, Bytes, Uptime);

    /// <summary>A task that completes when the channel is terminated. The task never fails.</summary>
    public Task Disconnected => _terminated.SharedTask;

    /// <summary>The remote node's newest known peer entry, which <c>When</c> conditions evaluate. Guarded by the channel set's lock.</summary>
    internal PeerEntry CurrentPeer { get; set; }

    /// <summary>On the producer, the name of the shared subscription whose member the consumer is. Otherwise null.</summary>
    internal string? SharedSubscription { get; set; }

    /// <summary>Distinguishes successive subscriptions between the same two nodes.</summary>
    internal long Generation { get; }

    /// <summary>
    /// Yields the current state, and then the latest state after each change. Intermediate states may be skipped. The
    /// enumeration completes after <see cref="ChannelState.Terminated"/>.
    /// </summary>
    /// <param name="cancellationToken">A token that cancels the enumeration.</param>
    public async IAsyncEnumerable<ChannelState> WatchStateAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        while (true)
        {
            Completion changeSignal;
            ChannelState state;
            lock (_lock)
            {
                changeSignal = _changeSignal ??= new Completion(_scheduler);
                state = State;
            }

            yield return state;
            if (state == ChannelState.Terminated)
                yield break;
            await changeSignal.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    public override string ToString() => $"{StreamId:S}: {ProducerId:S} → {ConsumerId:S} ({State})";

    /// <summary>Adds a batch to the counters. Only the task that owns the connection calls it.</summary>
    internal void RecordBatch(long messageCount, long bytes)
    {
        Volatile.Write(ref _messageCount, _messageCount + messageCount);
        Volatile.Write(ref _bytes, _bytes + bytes);
    }

    /// <summary>Records the sent but undelivered messages and bytes, which are subtracted from the public counters.</summary>
    internal void SetUndelivered(long messageCount, long bytes)
    {
        Volatile.Write(ref _undeliveredCount, messageCount);
        Volatile.Write(ref _undeliveredBytes, bytes);
    }

    internal void SetDropped(long messageCount) => Volatile.Write(ref _droppedCount, messageCount);

    /// <summary>Changes the state. Only the channel set calls it, so that conditions see every change.</summary>
    internal void SetState(ChannelState state, CloseCode? reason)
    {
        if (state == ChannelState.Connected)
            Volatile.Write(ref _connectedAt, _time.GetTimestamp());
        if (state == ChannelState.Terminated)
            _closeReason = reason;
        Completion? changeSignal;
        lock (_lock)
        {
            _state = (int)state;
            (changeSignal, _changeSignal) = (_changeSignal, null);
        }

        changeSignal?.TrySetResult();
        if (state == ChannelState.Terminated)
            _terminated.TrySetResult();
    }
}
