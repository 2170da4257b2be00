using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Verifying;

/// <summary>The result of comparing the members' states at one log index (docs/protocol/groups.md#verifying-the-state).</summary>
/// <param name="Index">The log index.</param>
/// <param name="Agreeing">The members whose state equals that of most comparable members.</param>
/// <param name="Differing">The members with another state. If no state is the most common one, all compared members differ.</param>
/// <param name="Skipped">The connected members that could not be compared with any other member.</param>
internal sealed record StateVerdict(LogIndex Index, PeerId[] Agreeing, PeerId[] Differing, PeerId[] Skipped)
{
    /// <summary>The maximum length of each list. Further members are omitted.</summary>
    public const int MaxMembers = 64;

    /// <summary>Compares the members' hashes. A null hash means that the member has not supplied one.</summary>
    /// <param name="index">The log index of the hashes.</param>
    /// <param name="hashes">The hashes, in the order of the members' ids.</param>
    /// <param name="previous">The previous verdict. A member that differed then, and is skipped now, still counts as different.</param>
    public static StateVerdict Decide(LogIndex index, IReadOnlyDictionary<PeerId, StateHash?> hashes, StateVerdict? previous)
    {
        HashSet<PeerId> agreeing = [], differing = [];
        foreach (var scheme in hashes.Where(static member => member.Value is not null).GroupBy(static member => member.Value?.Scheme))
        {
            var states = scheme.GroupBy(static member => member.Value, static member => member.Key).OrderByDescending(Enumerable.Count).ToList();
            var hasReference = states[0].Count() > (states.ElementAtOrDefault(1)?.Count() ?? 1);
            if (hasReference)
                agreeing.UnionWith(states[0]);
            if (states.Count > 1)
                differing.UnionWith(states.Skip(hasReference ? 1 : 0).SelectMany(static state => state));
        }

        differing.UnionWith(previous?.Differing.Except(agreeing) ?? []);
        return new(index, Select(agreeing.Contains), Select(differing.Contains), Select(peer => !agreeing.Contains(peer) && !differing.Contains(peer)));

        PeerId[] Select(Func<PeerId, bool> isIncluded) => [.. hashes.Keys.Where(isIncluded).Take(MaxMembers)];
    }

    /// <summary>Reads a verdict. As in <see cref="PostcardFields"/>, an error marks the reader as invalid.</summary>
    public static StateVerdict Read(ref PostcardReader reader) =>
        new(new LogIndex(reader.ReadUInt64()), ReadMembers(ref reader), ReadMembers(ref reader), ReadMembers(ref reader));

    public void Write(ref PostcardWriter writer)
    {
        writer.WriteUInt64(Index.Value);
        foreach (var members in (ReadOnlySpan<PeerId[]>)[Agreeing, Differing, Skipped])
        {
            writer.WriteCount(members.Length);
            foreach (var member in members)
                writer.WriteRaw(member.AsSpan());
        }
    }

    /// <summary>Returns a sentence that names the members that differ.</summary>
    public string DescribeDifference(Func<IEnumerable<PeerId>, string> formatNames) => Agreeing.Length > 0
        ? $"At log index {Index}, the state of {formatNames(Differing)} differs from that of {formatNames(Agreeing)}."
        : $"At log index {Index}, {formatNames(Differing)} have different states, and no state is the most common one.";

    private static PeerId[] ReadMembers(ref PostcardReader reader) => reader.ReadList(MaxMembers, static (ref r) => r.ReadPeerUnchecked(), PeerId.Length);
}
