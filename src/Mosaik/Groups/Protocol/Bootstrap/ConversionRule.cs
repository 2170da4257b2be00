using System.Buffers.Binary;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;

namespace Mosaik.Groups.Protocol.Bootstrap;

/// <summary>
/// Compares the logs that members wrote without a quorum, which differ if the members stopped during a partition
/// (docs/protocol/definitions.md#from-available-to-majority).
/// </summary>
internal static class ConversionRule
{
    /// <summary>Shortens an id for <see cref="DiscoveredGroup.ConversionOrigin"/>.</summary>
    public static ulong ToOrigin(ReadOnlySpan<byte> id) => BinaryPrimitives.ReadUInt64LittleEndian(id);

    /// <summary>Returns the last entry of each of a log's latest terms.</summary>
    public static List<LogCursor> FindTermEnds(ILogStore log)
    {
        List<LogCursor> ends = [log.Last];
        for (var index = log.Last.Index.Value; index > log.Available.Start.Value && ends.Count < ConvertedLog.MaxTerms; index--)
        {
            if (log.TermAt(new LogIndex(index - 1)) is { } term && term != ends[^1].Term)
                ends.Add(new LogCursor(term, new LogIndex(index - 1)));
        }

        return ends;
    }

    /// <summary>Describes the local conversion source.</summary>
    public static ConvertedLog Describe(DiscoveredGroup source) =>
        new(source.ConversionTermEnds is [] ? [source.ConversionSourceEnd.GetValueOrDefault()] : source.ConversionTermEnds, source.ConversionOrigin);

    /// <summary>Whether the local conversion source provably has every entry of a peer's.</summary>
    public static bool Contains(DiscoveredGroup source, DiscoveredGroup peer) =>
        peer.ConversionSourceEnd is not { } end || Describe(source).Contains(end, peer.ConversionOrigin);

    /// <summary>
    /// Whether a member may join a group that was converted without its source. If the converted log was compacted beyond that source's term,
    /// it suffices that the group runs on a peer that was bonded at the source's last commit, because that peer has had the same entries.
    /// </summary>
    public static bool MayJoinLate(ConvertedLog converted, DiscoveredGroup source, bool runsOnFormerPeer) =>
        source.ConversionSourceEnd is not { } end || converted.Contains(end, source.ConversionOrigin) || (end.Term < converted.TermEnds[^1].Term && runsOnFormerPeer);

    /// <summary>Whether all members that have a conversion source follow this node's leader, and have nothing left to merge.</summary>
    public static bool HaveMerged((LogCursor End, ulong Origin) position, IEnumerable<DiscoveredGroup> members) =>
        members.All(member => member.ConversionSourceEnd is not { } end || (end, member.ConversionOrigin) == position);
}
