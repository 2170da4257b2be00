using Mosaik.Testing;

namespace Mosaik.Simulation.Discovery;

/// <summary>A fault that a plan injects.</summary>
/// <param name="At">The start time, relative to the initial convergence.</param>
/// <param name="Duration">How long the fault lasts; zero for a one-time event.</param>
internal abstract record DiscoveryFault(TimeSpan At, TimeSpan Duration)
{
    /// <summary>All links have packet loss and extra latency.</summary>
    public sealed record BadLinks(TimeSpan At, TimeSpan Duration, LinkConditions Conditions) : DiscoveryFault(At, Duration);

    /// <summary>A one-way or two-way partition between two sets of nodes.</summary>
    public sealed record Cut(TimeSpan At, TimeSpan Duration, int[] Left, int[] Right, bool IsOneWay) : DiscoveryFault(At, Duration);

    /// <summary>A node loses power. It restarts with the same key unless the crash is permanent.</summary>
    public sealed record Crash(TimeSpan At, TimeSpan Duration, int Node, bool IsForGood) : DiscoveryFault(At, Duration);

    /// <summary>A node leaves gracefully. It restarts with the same key unless the departure is permanent.</summary>
    public sealed record Leave(TimeSpan At, TimeSpan Duration, int Node, bool IsForGood) : DiscoveryFault(At, Duration);

    /// <summary>A node leaves gracefully, but its departure notice does not reach the nodes in <paramref name="Deaf"/>.</summary>
    public sealed record LostDeparture(TimeSpan At, TimeSpan Duration, int Node, int[] Deaf) : DiscoveryFault(At, Duration);

    /// <summary>A node that was not there before joins.</summary>
    public sealed record Join(TimeSpan At, int Node) : DiscoveryFault(At, TimeSpan.Zero);

    /// <summary>A node adds a tag.</summary>
    public sealed record ChangeTags(TimeSpan At, int Node, string Tag) : DiscoveryFault(At, TimeSpan.Zero);

    /// <summary>
    /// A node restarts with its clock slightly ahead, then quickly restarts again with the correct time, so that the later run has the
    /// earlier start time.
    /// </summary>
    public sealed record HastyClock(TimeSpan At, TimeSpan Duration, int Node, TimeSpan Ahead) : DiscoveryFault(At, Duration);

    /// <summary>A node restarts with its clock far behind or ahead. The clock is corrected when the fault ends.</summary>
    public sealed record WrongClock(TimeSpan At, TimeSpan Duration, int Node, TimeSpan Ahead) : DiscoveryFault(At, Duration);
}
