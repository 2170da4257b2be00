using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <summary>
/// The channels (subscriptions) of one stream producer or consumer, the <i>owner</i>. Also updates awaitable conditions on these channels,
/// such as "two are connected".
/// </summary>
/// <remarks>
/// <para>Each condition has a <see cref="ChannelCounter"/>, which counts the connected channels that match the condition's predicate. Every
/// change is applied to the counters, in order, so the cost does not depend on the number of channels.</para>
/// <para>A condition is weakly referenced unless it is being awaited. Predicates are the only user code that runs under the lock. Waits
/// complete on the node's scheduler.</para>
/// </remarks>
internal sealed class ChannelSet(TaskScheduler scheduler)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<long, ChannelInfo> _channels = []; // keyed by Generation, a channel's sequential id
    private readonly List<WeakReference<ChannelCondition>> _conditions = [];
    private readonly HashSet<ChannelCondition> _awaitedConditions = [];
    private ImmutableArray<ChannelInfo>? _snapshot = [];
    private ChannelCounter? _onlineCounter;
    private Action? _observer;
    private int _pruneThreshold = 16;
    private bool _isNotifying;

    public TaskScheduler Scheduler { get; } = scheduler;

    /// <inheritdoc cref="ConditionSource.Time"/>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <inheritdoc cref="ConditionSource.Subject"/>
    public string Subject { get; init; } = "a stream";

    /// <summary>Logs the owner's long waits, or is null if they are not logged.</summary>
    public WaitLog? Waits { get; init; }

    /// <summary>What the peers are: "consumer" or "producer".</summary>
    public string PeerRole { get; init; } = "peer";

    /// <summary>Returns sentences that explain why no more peers are connected. It is called without the lock.</summary>
    public Func<IEnumerable<string>> DescribeMissingPeers { get; init; } = static () => [];

    /// <summary>Creates the exception for waits after the stream has closed. Null while the stream is open.</summary>
    public Func<Exception>? ClosedExceptionFactory { get; private set; }

    /// <summary>The number of connected channels. Read it under the lock, for example in the observer.</summary>
    public int ConnectedCount { get; private set; }

    /// <summary>The channels that have not terminated, oldest first.</summary>
    public ImmutableArray<ChannelInfo> Snapshot
    {
        get
        {
            lock (_lock)
                return _snapshot ??= [.. _channels.Values.OrderBy(static c => c.Generation)];
        }
    }

    /// <summary>
    /// Registers the counter that decides whether the owner is online (has enough channels), and an observer that updates the owner's
    /// online flag. The observer runs under the lock, immediately and after every change. It runs before conditions are notified, so that a
    /// woken waiter sees the updated flag.
    /// </summary>
    public void Observe(ChannelCounter counter, Action observer)
    {
        lock (_lock)
        {
            _onlineCounter = counter;
            _observer = observer;
            InitializeCounter(counter);
            observer();
        }
    }

    /// <summary>Adds a channel, unless it has already terminated.</summary>
    public void Add(ChannelInfo channel)
    {
        lock (_lock)
        {
            if (ClosedExceptionFactory is not null || channel.State == ChannelState.Terminated || !_channels.TryAdd(channel.Generation, channel))
                return;
            _snapshot = null;
            Notify(channel, previousState: ChannelState.Connecting); // the channel has not been counted as connected yet
        }
    }

    /// <summary>Changes a channel's state, and removes the channel if it is terminated.</summary>
    /// <returns>The previous state, or null if nothing changed.</returns>
    public ChannelState? SetState(ChannelInfo channel, ChannelState state, CloseCode? reason = null)
    {
        lock (_lock)
        {
            var previousState = channel.State;
            if (previousState == state || previousState == ChannelState.Terminated)
                return null;
            channel.SetState(state, reason);
            if (_channels.ContainsKey(channel.Generation))
            {
                if (state == ChannelState.Terminated)
                    Remove(channel);
                Notify(channel, previousState);
            }

            return previousState;
        }
    }

    /// <summary>Updates the remote node's published description (peer entry), which predicates read, unless a newer one is known.</summary>
    public void UpdatePeer(ChannelInfo channel, PeerEntry peer)
    {
        lock (_lock)
        {
            var currentPeer = channel.CurrentPeer;
            if (currentPeer.IsNewerThan(peer))
                return;
            channel.CurrentPeer = peer;
            if (!currentPeer.ContentEquals(peer) && _channels.ContainsKey(channel.Generation))
                Notify(counter => counter.OnPeerUpdated(channel));
        }
    }

    /// <summary>Terminates all channels, and then fails the waits that can no longer be satisfied.</summary>
    public void Close(CloseCode? reason, Func<Exception> createException)
    {
        lock (_lock)
        {
            if (ClosedExceptionFactory is not null)
                return;
            foreach (var channel in _channels.Values.OrderBy(static c => c.Generation).ToArray())
            {
                var previousState = channel.State;
                channel.SetState(ChannelState.Terminated, reason);
                Remove(channel);
                Notify(channel, previousState);
            }

            ClosedExceptionFactory = createException;
            foreach (var condition in EnumerateLiveConditions(_conditions.Count))
                condition.OnClosed(createException);
            _conditions.Clear();
        }
    }

    /// <summary>Explains the state of a counter in sentences. Null selects the counter that decides whether the owner is online.</summary>
    public string Describe(ChannelCounter? counter = null)
    {
        string count;
        bool lacksChannels;
        lock (_lock)
        {
            if (ClosedExceptionFactory is not null)
                return $"The {Subject} is closed.";
            var described = counter ?? _onlineCounter!; // the owner registers its counter before it exposes a condition
            count = $"The {Subject} {(counter is not null ? "" : described.IsMet ? "is online. It " : "is offline. It ")}has {described.Describe(PeerRole)}.";
            lacksChannels = described.LacksChannels;
        }

        return lacksChannels ? WaitReasons.Join([count, .. DescribeMissingPeers()]) : count;
    }

    /// <summary>Watches a wait on a counter. Null selects the counter that decides whether the owner is online.</summary>
    public IDisposable? WatchWait(ChannelCounter? counter = null) => Waits?.WatchAmongMany(() => Waits.Report(
        RunLocked(() => (counter ?? _onlineCounter) is { IsMet: false, LacksChannels: true }) ? LogLevel.Warning : LogLevel.Debug,
        () => Describe(counter)));

    /// <summary>Runs <paramref name="action"/> while no channel can change.</summary>
    public T RunLocked<T>(Func<T> action)
    {
        lock (_lock)
            return action();
    }

    /// <summary>Adds the currently connected channels to a counter. The caller must hold the lock.</summary>
    public void InitializeCounter(ChannelCounter counter)
    {
        foreach (var channel in _channels.Values)
            if (channel.IsConnected)
                counter.OnConnected(channel);
    }

    /// <summary>Subscribes a condition to all later changes. Must be called inside <see cref="RunLocked{T}"/>.</summary>
    public void Register(ChannelCondition condition)
    {
        if (_conditions.Count >= _pruneThreshold && !_isNotifying)
        {
            _conditions.RemoveAll(static reference => !reference.TryGetTarget(out _));
            _pruneThreshold = Math.Max(16, _conditions.Count * 2);
        }

        _conditions.Add(new WeakReference<ChannelCondition>(condition));
    }

    /// <summary>Keeps a condition alive while it is being awaited. The caller must hold the lock.</summary>
    public void AddStrongReference(ChannelCondition condition) => _awaitedConditions.Add(condition);

    /// <summary>Undoes <see cref="AddStrongReference"/>. The caller must hold the lock.</summary>
    public void RemoveStrongReference(ChannelCondition condition) => _awaitedConditions.Remove(condition);

    private static void ApplyStateChange(ChannelCounter counter, ChannelInfo channel, bool wasConnected)
    {
        var isConnected = channel.IsConnected;
        if (isConnected && !wasConnected)
            counter.OnConnected(channel);
        else if (!isConnected && wasConnected)
            counter.OnDisconnected(channel);
        if (channel.State == ChannelState.Terminated)
            counter.OnRemoved(channel);
    }

    private void Remove(ChannelInfo channel)
    {
        _channels.Remove(channel.Generation);
        _snapshot = null;
    }

    private void Notify(ChannelInfo channel, ChannelState previousState)
    {
        var wasConnected = previousState == ChannelState.Connected;
        if (channel.IsConnected != wasConnected)
            ConnectedCount += wasConnected ? -1 : 1;
        Notify(counter => ApplyStateChange(counter, channel, wasConnected));
    }

    private void Notify(Action<ChannelCounter> update)
    {
        // A predicate is user code and may start a wait, which registers a new condition. That condition's counter already reflects this
        // change, so notify only the conditions that were registered before.
        var registeredCount = _conditions.Count;
        _isNotifying = true;
        if (_onlineCounter is { } ownerCounter)
            update(ownerCounter);
        _observer?.Invoke();

        // A condition may complete waits here: their continuations are posted, so none of them runs under the lock.
        foreach (var condition in EnumerateLiveConditions(registeredCount))
        {
            update(condition.Counter!); // a registered condition has a counter
            condition.OnChanged();
        }

        _isNotifying = false;
    }

    private IEnumerable<ChannelCondition> EnumerateLiveConditions(int count)
    {
        for (var i = 0; i < count && i < _conditions.Count; i++) // by index: the list may grow meanwhile
            if (_conditions[i].TryGetTarget(out var condition))
                yield return condition;
    }
}
