using System.Runtime.InteropServices;

namespace Mosaik.Discovery;

/// <summary>
/// The time at which a ticket expires, or <see cref="Never"/> (the default). Values are ordered by time, and
/// <see cref="Never"/> sorts last.
/// </summary>
[StructLayout(LayoutKind.Auto)]
public readonly partial record struct Expiration : IComparable<Expiration>
{
    private Expiration(DateTimeOffset? time) => Time = time;

    /// <summary>The value for a ticket that never expires.</summary>
    public static Expiration Never => default;

    /// <summary>The expiration time in UTC, or null if the ticket never expires.</summary>
    public DateTimeOffset? Time { get; }

    /// <summary>Creates an expiration at an absolute time.</summary>
    /// <param name="time">The first instant at which the ticket is no longer valid.</param>
    /// <returns>The expiration.</returns>
    public static Expiration At(DateTimeOffset time) => new(time.ToUniversalTime());

    /// <summary>Creates an expiration relative to the current time.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="duration">How long the ticket stays valid.</param>
    /// <returns>The expiration.</returns>
    public static Expiration After(DateTimeOffset now, TimeSpan duration) => At(now + duration);

    /// <summary>Returns whether the expiration time has been reached.</summary>
    /// <param name="now">The current time.</param>
    /// <returns>True at or after the expiration time.</returns>
    public bool IsExpired(DateTimeOffset now) => Time <= now;

    /// <summary>Returns the time left until expiration.</summary>
    /// <param name="now">The current time.</param>
    /// <returns>The remaining time, zero if already expired, or null for <see cref="Never"/>.</returns>
    public TimeSpan? Remaining(DateTimeOffset now) => Time is not { } time ? null : time > now ? time - now : TimeSpan.Zero;

    /// <inheritdoc/>
    public int CompareTo(Expiration other) => (Time, other.Time) switch
    {
        (null, null) => 0,
        (null, _) => 1,
        (_, null) => -1,
        var (x, y) => x.Value.CompareTo(y.Value),
    };
}
