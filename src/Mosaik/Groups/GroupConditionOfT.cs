using System.Runtime.CompilerServices;
using Mosaik.Groups.Driver.Telling;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>A condition that yields the value that met it, see <see cref="GroupCondition"/>.</summary>
/// <typeparam name="TValue">The value.</typeparam>
public readonly struct GroupCondition<TValue> : IEquatable<GroupCondition<TValue>>
{
    private readonly Func<bool>? _isMet;
    private readonly Func<CancellationToken, ValueTask<TValue>>? _wait;
    private readonly TimeProvider? _time;

    private GroupCondition(Func<bool> isMet, Func<CancellationToken, ValueTask<TValue>> wait, TimeProvider time)
    {
        _isMet = isMet;
        _wait = wait;
        _time = time;
    }

    /// <summary>Whether it is met now.</summary>
    public bool IsMet => _isMet is not null && _isMet();

    /// <summary>Waits until it is met.</summary>
    /// <param name="cancellationToken">Ends this wait only.</param>
    /// <returns>The value that met it.</returns>
    /// <exception cref="GroupTerminatedException">The group ended before.</exception>
    /// <exception cref="GroupDivergedException">It will not be met: this node does not take part any more.</exception>
    public ValueTask<TValue> WaitAsync(CancellationToken cancellationToken = default) => _wait is null
        ? throw new InvalidOperationException(
            "The condition is uninitialized. Get it from the When property of a group.")
        : _wait(cancellationToken);

    /// <summary>The same for a limited time, by the clock of the node.</summary>
    /// <param name="timeout">How long; <see cref="Timeout.InfiniteTimeSpan"/> for ever.</param>
    /// <param name="cancellationToken">Ends this wait only.</param>
    /// <returns>The value that met it.</returns>
    /// <exception cref="TimeoutException">It was not met in time.</exception>
    [OverloadResolutionPriority(-1)] // WaitAsync(default) means no token
    public async ValueTask<TValue> WaitAsync(TimeSpan timeout, CancellationToken cancellationToken = default)
    {
        var (self, met) = (this, default(TValue));
        await TimeLimit.WaitAsync(
            async token => met = await self.WaitAsync(token).ConfigureAwait(false), timeout, _time ?? TimeProvider.System, "a group",
            cancellationToken).ConfigureAwait(false);
        return met!; // the wait has ended, so it is set
    }

    /// <summary>Lets the condition be awaited: the same as <see cref="WaitAsync(CancellationToken)"/> without a token.</summary>
    /// <returns>The awaiter.</returns>
    public ValueTaskAwaiter<TValue> GetAwaiter() => WaitAsync().GetAwaiter();

    /// <inheritdoc/>
    public bool Equals(GroupCondition<TValue> other) => _isMet == other._isMet;

    /// <inheritdoc/>
    public override bool Equals(object? obj) => obj is GroupCondition<TValue> other && Equals(other);

    /// <inheritdoc/>
    public override int GetHashCode() => _isMet?.GetHashCode() ?? 0;

    /// <summary>Whether two conditions are the same object's.</summary>
    /// <param name="left">One condition.</param>
    /// <param name="right">Another condition.</param>
    public static bool operator ==(GroupCondition<TValue> left, GroupCondition<TValue> right) => left.Equals(right);

    /// <summary>Whether two conditions are different ones.</summary>
    /// <param name="left">One condition.</param>
    /// <param name="right">Another condition.</param>
    public static bool operator !=(GroupCondition<TValue> left, GroupCondition<TValue> right) => !left.Equals(right);

    /// <summary>A condition on a published value.</summary>
    /// <param name="value">The value.</param>
    /// <param name="predicate">Whether it is met.</param>
    /// <param name="select">What it yields.</param>
    /// <param name="whyNever">The reason why it will not be met any more: whoever waits for it gets that.</param>
    internal static GroupCondition<TValue> On<T>(
        ObservedValue<T> value, Func<T, bool> predicate, Func<T, TValue> select, Func<T, Exception?>? whyNever = null)
        where T : class => new(
        () => predicate(value.Current),
        async token => select(
            await value.WaitAsync(v => predicate(v) || GroupCondition.Misses(whyNever, v), token).ConfigureAwait(false)),
        value.Time);
}
