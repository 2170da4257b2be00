using Mosaik.Discovery;

namespace Mosaik.Streams.Protocol;

/// <summary>Combines predicates on peers.</summary>
internal static class PeerPredicate
{
    /// <summary>Returns the logical AND of two predicates, or only <paramref name="second"/> if <paramref name="first"/> is null.</summary>
    public static Func<PeerInfo, bool> And(Func<PeerInfo, bool>? first, Func<PeerInfo, bool> second)
    {
        ArgumentNullException.ThrowIfNull(second);
        return first is null ? second : peer => first(peer) && second(peer);
    }

    /// <summary>Returns the logical AND of all predicates, or null if the list is empty.</summary>
    public static Func<PeerInfo, bool>? All(IReadOnlyList<Func<PeerInfo, bool>> predicates) =>
        predicates.Aggregate(default(Func<PeerInfo, bool>), And);
}
