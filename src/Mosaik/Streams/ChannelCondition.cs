using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Mosaik.Discovery;
using Mosaik.Primitives;
using Mosaik.Streams.Driver;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams;

/// <summary>
/// An awaitable condition on the channels (subscriptions) of a producer or consumer. Await it, or check
/// <see cref="IsMet"/>.
/// </summary>
/// <remarks>
/// <para>The condition is met when at least the required number of channels are connected to peers that have all the
/// required tags and satisfy all the predicates. <see cref="Not"/> inverts it.</para>
/// <para>A transition is a change from not met to met. The first wait completes immediately if the condition is met, and otherwise at the
/// next transition. Each later wait on the same object consumes one further transition, even one that happened before the call. After the
/// stream is closed, a wait that has no transition left to consume throws <see cref="ChannelClosedException"/>.</para>
/// <para>Methods that refine the condition return a new object with no history of earlier waits.</para>
/// <para>This class is thread-safe and does not poll.</para>
/// </remarks>
public sealed class ChannelCondition
{
    private readonly ChannelSet _channels;
    private readonly int _minCount;
    private readonly bool _isInverted;
    private readonly ImmutableArray<Func<PeerEntry, bool>> _predicates;
    private readonly ImmutableArray<string> _subscriptions;

    // Created by the first wait, under the ChannelSet's lock. From then on, the ChannelSet reports every change to this condition.
    private ConditionSource? _source;
    private Condition? _condition;
    private int _waiterCount;

    internal ChannelCondition(ChannelSet channels)
        : this(channels, minCount: 1, inverted: false, predicates: [], subscriptions: [])
    {
    }

    private ChannelCondition(
        ChannelSet channels, int minCount, bool inverted, ImmutableArray<Func<PeerEntry, bool>> predicates, ImmutableArray<string> subscriptions)
    {
        _subscriptions = subscriptions;
        _channels = channels;
        _minCount = minCount;
        _isInverted = inverted;
        _predicates = predicates;
    }

    /// <summary>
    /// Whether the condition is currently met. It is false while a predicate throws for a connected channel. Reading it
    /// does not consume a transition.
    /// </summary>
    public bool IsMet => _channels.RunLocked(() => GetCurrentCounter().IsMet);

    /// <inheritdoc cref="Condition.WaitReason"/>
    public string? WaitReason => IsMet ? null : _channels.Describe(_channels.RunLocked(GetCurrentCounter));

    /// <summary>Counts the matching channels. The <see cref="ChannelSet"/> keeps it up to date. Null until the first wait.</summary>
    internal ChannelCounter? Counter { get; private set; }

    /// <summary>
    /// Returns a condition that requires at least this many matching channels, replacing any earlier minimum.
    /// </summary>
    /// <param name="count">The minimum number of channels. It must not be negative, and 0 is always met.</param>
    public ChannelCondition AtLeast(int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        return new ChannelCondition(_channels, count, _isInverted, _predicates, _subscriptions);
    }

    /// <summary>
    /// Returns a condition that additionally requires each counted peer to currently have all the given tags.
    /// </summary>
    /// <param name="tags">The tags.</param>
    public ChannelCondition WithTags(params Tag[] tags)
    {
        ArgumentNullException.ThrowIfNull(tags);
        var requiredTags = tags.ToArray();
        return WithPredicate(peer => requiredTags.All(peer.Tags.Contains));
    }

    /// <summary>Returns a condition that additionally requires each counted peer to satisfy a predicate.</summary>
    /// <param name="predicate">
    /// A function of the peer's entry, which is evaluated again when the entry changes. It must be fast and must not
    /// block.
    /// </param>
    public ChannelCondition WithPredicate(Func<PeerEntry, bool> predicate)
    {
        ArgumentNullException.ThrowIfNull(predicate);
        return new ChannelCondition(_channels, _minCount, _isInverted, _predicates.Add(predicate), _subscriptions);
    }

    /// <summary>
    /// Returns a producer's condition that counts only the members of a shared subscription. After several calls, each of the subscriptions
    /// needs the required number of members.
    /// </summary>
    /// <param name="name">The name of the shared subscription.</param>
    public ChannelCondition WithSubscription(string name)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        return new ChannelCondition(_channels, _minCount, _isInverted, _predicates, _subscriptions.Add(name));
    }

    /// <summary>
    /// Returns the inverted condition, which is met while fewer channels match. Calling this method on an inverted
    /// condition leaves it inverted.
    /// </summary>
    public ChannelCondition Not() => new(_channels, _minCount, inverted: true, _predicates, _subscriptions);

    /// <summary>Returns a copy of the condition that has no history of earlier waits.</summary>
    public ChannelCondition Clone() => new(_channels, _minCount, _isInverted, _predicates, _subscriptions);

    /// <summary>
    /// Waits until the condition is met. See the remarks on <see cref="ChannelCondition"/> for repeated waits.
    /// </summary>
    /// <param name="cancellationToken">
    /// A token that cancels the wait. A cancelled wait does not consume a transition.
    /// </param>
    /// <exception cref="ChannelClosedException">The stream was closed.</exception>
    public async ValueTask WaitAsync(CancellationToken cancellationToken = default)
    {
        var condition = _channels.RunLocked(BeginWait);
        try
        {
            await condition.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _channels.RunLocked(EndWait);
        }
    }

    /// <summary>Waits until the condition is met, or until a timeout elapses on the node's clock.</summary>
    /// <param name="timeout">
    /// The maximum time to wait, or <see cref="Timeout.InfiniteTimeSpan"/> to wait indefinitely.
    /// </param>
    /// <param name="cancellationToken">A token that cancels only this wait.</param>
    /// <returns>A task that completes when the condition is or has been met.</returns>
    /// <exception cref="TimeoutException">The condition was not met in time.</exception>
    [OverloadResolutionPriority(-1)] // WaitAsync(default) means no token
    public ValueTask WaitAsync(TimeSpan timeout, CancellationToken cancellationToken = default) =>
        TimeLimit.WaitAsync(WaitAsync, timeout, _channels.Time, _channels.Subject, cancellationToken);

    /// <summary>Makes the condition awaitable: <c>await producer.When.Subscribed().AtLeast(2)</c>.</summary>
    public ValueTaskAwaiter GetAwaiter() => WaitAsync().GetAwaiter();

    /// <summary>
    /// Yields whether the condition is currently met, and then every change. Observation starts when the first item is
    /// requested.
    /// </summary>
    /// <param name="cancellationToken">A token that cancels the enumeration.</param>
    /// <exception cref="ChannelClosedException">The stream was closed, after its last change was delivered.</exception>
    public async IAsyncEnumerable<bool> TransitionsAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var condition = _channels.RunLocked(BeginWait);
        try
        {
            await foreach (var isMet in condition.TransitionsAsync(cancellationToken).ConfigureAwait(false))
                yield return isMet;
        }
        finally
        {
            _channels.RunLocked(EndWait);
        }
    }

    internal ChannelCounter CreateCounter() => new(_minCount, _isInverted, _predicates) { Subscriptions = _subscriptions };

    /// <summary>Called by the <see cref="ChannelSet"/>, under its lock, after each update of the counter.</summary>
    internal void OnChanged()
    {
        // A predicate is user code, so its exception fails only the waits on this condition.
        if (Counter!.Error is { } error) // only conditions with a counter are registered
            _source!.Fail(error); // created together with the counter
        else
            _source!.Set(Counter.IsMet); // created together with the counter
    }

    /// <summary>Called by the <see cref="ChannelSet"/>, under its lock, when the stream closes.</summary>
    internal void OnClosed(Func<Exception> error) => _source!.Fail(error); // a registered condition has a source

    private ChannelCounter GetCurrentCounter()
    {
        if (Counter is not null)
            return Counter;
        var counter = CreateCounter();
        _channels.InitializeCounter(counter);
        return counter;
    }

    private Condition BeginWait()
    {
        if (_source is null)
        {
            Counter = CreateCounter();
            _channels.InitializeCounter(Counter);
            _source = new ConditionSource(Counter.IsMet, _channels.Scheduler)
            {
                Describe = () => _channels.Describe(Counter),
                WatchWait = () => _channels.WatchWait(Counter),
            };
            _condition = _source.Condition;
            if (Counter.Error is { } predicateError)
                _source.Fail(predicateError);
            else if (_channels.ClosedExceptionFactory is { } closeErrorFactory)
                OnClosed(closeErrorFactory);
            else
                _channels.Register(this);
        }

        // The ChannelSet normally references conditions weakly. During a wait it needs a strong reference, because nothing else may
        // reference the condition.
        if (_waiterCount++ == 0)
            _channels.AddStrongReference(this);
        return _condition!; // created together with the source
    }

    // Returns whether this was the last wait. Callers ignore the result, but RunLocked requires one.
    private bool EndWait()
    {
        if (--_waiterCount > 0)
            return false;
        _channels.RemoveStrongReference(this);
        return true;
    }
}
