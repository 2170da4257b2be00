using Mosaik.Groups;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol;

/// <summary>Voters and disks, behind the other figures (docs/protocol/figures.md#voters-and-disks). Only groups that have any are named.</summary>
internal static class KeepingCodec
{
    private const byte Mark = 0xb1;
    private const int MaxClause = 160, MaxVoters = 32, SmallestItem = 4;
    private const ulong LongestMicroseconds = 100UL * 365 * 24 * 3600 * 1_000_000;

    public static void Write(ref PostcardWriter writer, NodeFigures figures)
    {
        var items = figures.Groups.Take(FiguresCodec.MaxListed)
            .Select((group, at) => (At: at, Clause: group.MissingVoters ?? "", group.Keeping))
            .Where(static item => item.Clause.Length > 0 || item.Keeping is not null).ToList();
        if (items.Count == 0)
            return;
        writer.WriteByte(Mark);
        writer.WriteCount(items.Count);
        foreach (var (at, clause, keeping) in items)
        {
            writer.WriteCount(at);
            writer.WriteString(clause.AsSpan(0, Math.Min(clause.Length, MaxClause)));
            var voters = keeping?.Voters is { Count: <= MaxVoters } few ? few : [];
            writer.WriteCount(voters.Count);
            foreach (var voter in voters)
                writer.WriteRaw(voter.AsSpan());
            writer.WriteBool(keeping?.Disk is not null);
            if (keeping?.Disk is not { } disk)
                continue;
            writer.WriteUInt64((ulong)disk.Bytes);
            writer.WriteUInt64((ulong)disk.Flushes);
            writer.WriteUInt64((ulong)disk.FlushTime.TotalMicroseconds);
        }
    }

    /// <summary>Reads them, if they are there, into the groups.</summary>
    public static bool TryRead(ref PostcardReader reader, GroupFigures[] groups)
    {
        if (reader.Unread is not [Mark, ..])
            return true;
        if (!reader.TryReadByte(out _) || !reader.TryReadCount(SmallestItem, out var count) || count > groups.Length)
            return false;
        for (var i = 0; i < count; i++)
        {
            if (!reader.TryReadVariant((uint)groups.Length, out var at) || !FiguresCodec.TryReadText(ref reader, MaxClause, out var clause)
                || !reader.TryReadCount(PeerId.Length, out var size) || size > MaxVoters || !reader.TryReadRaw(size * PeerId.Length, out var ids)
                || !TryRead(ref reader, out var disk))
                return false;
            var voters = new PeerId[size];
            for (var v = 0; v < size; v++)
                voters[v] = PeerId.FromRawUnchecked(ids.Slice(v * PeerId.Length, PeerId.Length));
            groups[at] = groups[at] with
            {
                MissingVoters = clause.Length > 0 ? clause : null,
                Keeping = size > 0 || disk is not null ? new KeepingFigures(voters, disk) : null,
            };
        }

        return true;
    }

    private static bool TryRead(ref PostcardReader reader, out DiskTotals? disk)
    {
        disk = null;
        if (!reader.TryReadBool(out var isThere))
            return false;
        if (!isThere)
            return true;
        if (!reader.TryReadUInt64(out var bytes) || !reader.TryReadUInt64(out var flushes) || !reader.TryReadUInt64(out var microseconds))
            return false;
        disk = new DiskTotals(
            (long)Math.Min(bytes, long.MaxValue), (long)Math.Min(flushes, long.MaxValue),
            TimeSpan.FromMicroseconds((long)Math.Min(microseconds, LongestMicroseconds)));
        return true;
    }
}
