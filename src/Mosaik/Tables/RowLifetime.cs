using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol;
using Mosaik.Tables.Protocol;

namespace Mosaik.Collections;

/// <summary>Specifies when a row of a table expires. A <see cref="TimeSpan"/> converts to a time to live (TTL).</summary>
[StructLayout(LayoutKind.Auto)]
public readonly record struct RowLifetime
{
    private RowLifetime(LifetimeKind kind, long milliseconds = 0) => (Kind, Milliseconds) = (kind, Math.Clamp(milliseconds, 0, AgreedClock.MaxTimestamp));

    /// <summary>
    /// Gets the lifetime of a row that never expires. This is the default. Writing a row with it clears the row's previous time to live.
    /// </summary>
    public static RowLifetime Unlimited => default;

    /// <summary>
    /// Gets a value that preserves the lifetime of an existing row. If the row does not exist yet, it is created without expiration.
    /// </summary>
    public static RowLifetime Unchanged => new(LifetimeKind.Unchanged);

    /// <summary>
    /// Gets the lifetime of an ephemeral row. The row expires when this node closes the table, or when the node has been unreachable for 10
    /// seconds. If the node reconnects, the row is restored, unless its key was set or removed in the meantime.
    /// </summary>
    public static RowLifetime ThisProcess => new(LifetimeKind.Process);

    internal LifetimeKind Kind { get; }

    internal long Milliseconds { get; }

    /// <inheritdoc cref="FromTimeSpan"/>
    public static implicit operator RowLifetime(TimeSpan timeToLive) => FromTimeSpan(timeToLive);

    /// <summary>Returns a time to live, which starts when the leader accepts the write.</summary>
    /// <param name="timeToLive">A positive duration, which is rounded up to milliseconds, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    /// <returns>The lifetime.</returns>
    /// <exception cref="ArgumentOutOfRangeException">The duration is zero or negative.</exception>
    public static RowLifetime FromTimeSpan(TimeSpan timeToLive) =>
        timeToLive == Timeout.InfiniteTimeSpan ? Unlimited
        : timeToLive > TimeSpan.Zero ? new(LifetimeKind.Duration, (long)Math.Ceiling(timeToLive.TotalMilliseconds))
        : throw new ArgumentOutOfRangeException(nameof(timeToLive), timeToLive, "The time to live must be greater than zero.");

    /// <summary>Returns an absolute expiration time. A row whose time is in the past expires immediately.</summary>
    /// <param name="time">The expiration time. It is compared with the clocks of a quorum of voters, rather than with this node's clock.</param>
    /// <returns>The lifetime.</returns>
    public static RowLifetime Until(DateTimeOffset time) => new(LifetimeKind.Until, time.ToUnixTimeMilliseconds());
}
