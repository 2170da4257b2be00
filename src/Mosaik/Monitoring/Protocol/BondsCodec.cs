using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol;

/// <summary>
/// Encodes the section of a status report that lists the node's bonds, which are its connections to other group members
/// (docs/protocol/figures.md#bonds). Each peer id is written once and referenced by index.
/// </summary>
internal static class BondsCodec
{
    private const byte SectionTag = 0xb0;
    private const int MaxPeers = 1024, MaxBonds = 16 * 1024;

    /// <summary>Writes the section, unless there are too many peers or bonds to fit in one response.</summary>
    public static void Write(ref PostcardWriter writer, NodeFigures report)
    {
        var bondsPerGroup = report.Groups.Take(StatusCodec.MaxListLength).Select(g => report.Bonds.GetValueOrDefault(g.Id, [])).ToList();
        var peers = bondsPerGroup.SelectMany(static list => list).Distinct().Order().ToList();
        if (report.Bonds.Count == 0 || peers.Count > MaxPeers || bondsPerGroup.Sum(static list => list.Count) > MaxBonds)
            return;
        writer.WriteByte(SectionTag);
        foreach (var peer in DetailFields.BeginList(ref writer, peers, MaxPeers)) // BeginList writes the count and returns the items
            writer.WriteRaw(peer.AsSpan());
        foreach (var list in bondsPerGroup)
        {
            foreach (var peer in DetailFields.BeginList(ref writer, list, MaxBonds))
                writer.WriteCount(peers.BinarySearch(peer));
        }
    }

    public static Dictionary<GroupId, IReadOnlyList<PeerId>> Read(ref PostcardReader reader, GroupFigures[] groups)
    {
        Dictionary<GroupId, IReadOnlyList<PeerId>> bonds = [];
        if (!reader.TryReadSectionTag(SectionTag))
            return bonds;
        var peers = reader.ReadList(MaxPeers, PostcardFields.ReadPeerUnchecked, PeerId.Length);
        var remainingBonds = MaxBonds;
        foreach (var group in groups)
        {
            // TryReadVariant reads an index and checks that it is below the given count.
            bonds[group.Id] = reader.ReadList(remainingBonds, (ref r) => r.TryReadVariant((uint)peers.Length, out var index) ? peers[index] : default);
            remainingBonds -= bonds[group.Id].Count;
        }

        return bonds;
    }
}
