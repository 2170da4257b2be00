using System.Buffers.Binary;
using Mosaik.Groups.Protocol.Definitions;

namespace Mosaik.Groups.Protocol.Bootstrap;

/// <summary>
/// Compares the logs that members wrote without a quorum, which differ if the members stopped during a partition
/// (docs/protocol/definitions.md#from-available-to-majority).
/// </summary>
internal static class ConversionRule
{
    private const int MaxTerms = 256;

    /// <summary>Shortens an id for <see cref="DiscoveredGroup.ConversionOrigin"/>.</summary>
    public static ulong ToOrigin(ReadOnlySpan<byte> id) => BinaryPrimitives.ReadUInt64LittleEndian(id);

    /// <summary>Returns the last entry of each of a log's latest terms.</summary>
    public static List<LogCursor> FindTermEnds(ILogStore log)
    {
        List<LogCursor> ends = [log.Last];
        for (var index = log.Last.Index.Value; index > log.Available.Start.Value && ends.Count < MaxTerms; index--)
        {
            if (log.TermAt(new LogIndex(index - 1)) is { } term && term != ends[^1].Term)
                ends.Add(new LogCursor(term, new LogIndex(index - 1)));
        }

        return ends;
    }

    /// <summary>Whether the local conversion source provably has every entry of a peer's. Only term 1 can have had several leaders.</summary>
    public static bool Contains(DiscoveredGroup source, DiscoveredGroup peer) => peer.ConversionSourceEnd is not { } end
        || (source.ConversionTermEnds.Append(source.ConversionSourceEnd.GetValueOrDefault()).Any(own => own.Term == end.Term && own.Index >= end.Index)
            && (end.Term.Value > 1 || source.ConversionOrigin == peer.ConversionOrigin || source.ConversionOrigin == 0 || peer.ConversionOrigin == 0));

    /// <summary>Whether all members that have a conversion source follow this node's leader, and have nothing left to merge.</summary>
    public static bool HaveMerged((LogCursor End, ulong Origin) position, IEnumerable<DiscoveredGroup> members) =>
        members.All(member => member.ConversionSourceEnd is not { } end || (end, member.ConversionOrigin) == position);
}
