using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol;

/// <summary>With whom a node is bonded, behind the other figures (docs/protocol/figures.md#bonds). Each peer is named once.</summary>
internal static class BondsCodec
{
    private const byte Mark = 0xb0;
    private const int MaxPeers = 1024, MaxBonds = 16 * 1024;

    /// <summary>Writes nothing where they are too many for one answer.</summary>
    public static void Write(ref PostcardWriter writer, NodeFigures figures)
    {
        var lists = figures.Groups.Take(FiguresCodec.MaxListed).Select(g => figures.Bonds.GetValueOrDefault(g.Id, [])).ToList();
        var peers = lists.SelectMany(static list => list).Distinct().Order().ToList();
        if (figures.Bonds.Count == 0 || peers.Count > MaxPeers || lists.Sum(static list => list.Count) > MaxBonds)
            return;
        writer.WriteByte(Mark);
        writer.WriteCount(peers.Count);
        foreach (var peer in peers)
            writer.WriteRaw(peer.AsSpan());
        foreach (var list in lists)
        {
            writer.WriteCount(list.Count);
            foreach (var peer in list)
                writer.WriteCount(peers.BinarySearch(peer));
        }
    }

    /// <summary>Reads them, if they are there.</summary>
    public static bool TryRead(ref PostcardReader reader, GroupFigures[] groups, out Dictionary<GroupId, IReadOnlyList<PeerId>> bonds)
    {
        bonds = [];
        if (reader.Unread is not [Mark, ..])
            return true;
        if (!reader.TryReadByte(out _) || !reader.TryReadCount(PeerId.Length, out var count) || count > MaxPeers
            || !reader.TryReadRaw(count * PeerId.Length, out var peers))
            return false;
        var left = MaxBonds;
        foreach (var group in groups)
        {
            if (!reader.TryReadCount(1, out var length) || (left -= length) < 0)
                return false;
            var list = new PeerId[length];
            for (var i = 0; i < length; i++)
            {
                if (!reader.TryReadVariant((uint)count, out var at))
                    return false;
                list[i] = PeerId.FromRawUnchecked(peers.Slice((int)at * PeerId.Length, PeerId.Length));
            }

            bonds[group.Id] = list;
        }

        return true;
    }
}
