using System.Runtime.CompilerServices;
using Mosaik.Groups.Driver.Telling;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// Something about a group that is met or not, and can be awaited: <c>await group.When.Online()</c>. Event-driven.
/// </summary>
/// <remarks>
/// A wait completes at once if the condition is met and otherwise when it is; it fails with
/// <see cref="GroupTerminatedException"/> when the group ends before. Values between two looks are not missed while a
/// wait is under way. Thread-safe; nothing has to be disposed.
/// </remarks>
public readonly struct GroupCondition : IEquatable<GroupCondition>
{
    private readonly Func<bool>? _isMet;
    private readonly Func<bool, CancellationToken, ValueTask>? _wait;
    private readonly bool _inverted;
    private readonly TimeProvider? _time;

    private GroupCondition(Func<bool>? isMet, Func<bool, CancellationToken, ValueTask>? wait, bool inverted, TimeProvider? time)
    {
        _isMet = isMet;
        _wait = wait;
        _inverted = inverted;
        _time = time;
    }

    /// <summary>Whether it is met now.</summary>
    public bool IsMet => _isMet is not null && _isMet() != _inverted;

    /// <summary>The clock of its node.</summary>
    internal TimeProvider Time => _time ?? TimeProvider.System;

    /// <summary>The opposite condition.</summary>
    /// <returns>A new condition.</returns>
    public GroupCondition Not() => new(_isMet, _wait, !_inverted, _time);

    /// <summary>Waits until it is met.</summary>
    /// <param name="cancellationToken">Ends this wait only.</param>
    /// <returns>A task for that.</returns>
    /// <exception cref="GroupTerminatedException">The group ended before.</exception>
    /// <exception cref="GroupDivergedException">It will not be met: this node does not take part any more.</exception>
    public ValueTask WaitAsync(CancellationToken cancellationToken = default) => _wait is null
        ? throw new InvalidOperationException(
            "The condition is uninitialized. Get it from the When property of a group.")
        : _wait(_inverted, cancellationToken);

    /// <summary>The same for a limited time, by the clock of the node.</summary>
    /// <param name="timeout">How long; <see cref="Timeout.InfiniteTimeSpan"/> for ever.</param>
    /// <param name="cancellationToken">Ends this wait only.</param>
    /// <returns>A task for that.</returns>
    /// <exception cref="TimeoutException">It was not met in time.</exception>
    [OverloadResolutionPriority(-1)] // WaitAsync(default) means no token
    public ValueTask WaitAsync(TimeSpan timeout, CancellationToken cancellationToken = default) =>
        TimeLimit.WaitAsync(WaitAsync, timeout, Time, "a group", cancellationToken);

    /// <summary>Lets the condition be awaited: the same as <see cref="WaitAsync(CancellationToken)"/> without a token.</summary>
    /// <returns>The awaiter.</returns>
    public ValueTaskAwaiter GetAwaiter() => WaitAsync().GetAwaiter();

    /// <inheritdoc/>
    public bool Equals(GroupCondition other) => _isMet == other._isMet && _inverted == other._inverted;

    /// <inheritdoc/>
    public override bool Equals(object? obj) => obj is GroupCondition other && Equals(other);

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(_isMet, _inverted);

    /// <summary>Whether two conditions are the same object's.</summary>
    /// <param name="left">One condition.</param>
    /// <param name="right">Another condition.</param>
    public static bool operator ==(GroupCondition left, GroupCondition right) => left.Equals(right);

    /// <summary>Whether two conditions are different ones.</summary>
    /// <param name="left">One condition.</param>
    /// <param name="right">Another condition.</param>
    public static bool operator !=(GroupCondition left, GroupCondition right) => !left.Equals(right);

    /// <summary>A condition on a published value.</summary>
    /// <param name="value">The value.</param>
    /// <param name="predicate">Whether it is met.</param>
    /// <param name="whyNever">The reason why it will not be met any more: whoever waits for it gets that.</param>
    internal static GroupCondition On<T>(ObservedValue<T> value, Func<T, bool> predicate, Func<T, Exception?>? whyNever = null)
        where T : class => new(
        () => predicate(value.Current),
        async (inverted, token) =>
            await value.WaitAsync(v => predicate(v) != inverted || (!inverted && Misses(whyNever, v)), token).ConfigureAwait(false),
        inverted: false,
        value.Time);

    /// <summary>For a value that does not meet a condition: false, or the reason why none will.</summary>
    internal static bool Misses<T>(Func<T, Exception?>? whyNever, T value) => whyNever?.Invoke(value) is { } error ? throw error : false;

    /// <summary>Something that is counted, and met again whenever the count has grown since the last wait.</summary>
    internal static GroupCondition EachTime<T>(ObservedValue<T> value, Func<T, long> count, bool isMetNow, Func<T, Exception?> whyNever)
        where T : class
    {
        var seen = count(value.Current) - (isMetNow ? 1 : 0);
        return new(
            () => count(value.Current) > Volatile.Read(ref seen),
            async (inverted, token) =>
            {
                var met = await value.WaitAsync(
                    v => (count(v) > Volatile.Read(ref seen)) != inverted || (!inverted && Misses(whyNever, v)), token).ConfigureAwait(false);
                if (!inverted)
                    Volatile.Write(ref seen, count(met));
            },
            inverted: false,
            value.Time);
    }
}
