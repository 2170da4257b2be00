using Mosaik.Groups;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol;

/// <summary>
/// Encodes the section of a status report that contains each group's voter set and disk statistics
/// (docs/protocol/figures.md#voters-and-disks). Groups with nothing to report are omitted.
/// </summary>
internal static class PersistenceCodec
{
    /// <summary>
    /// The maximum length of the reason why a group lacks voters (<see cref="GroupFigures.MissingVoters"/>). A reader accepts no more.
    /// </summary>
    public const int MaxReasonLength = 160;

    private const byte SectionTag = 0xb1;
    private const int MaxVoters = 32, MinItemBytes = 4;

    public static void Write(ref PostcardWriter writer, NodeFigures report)
    {
        var items = report.Groups.Take(StatusCodec.MaxListLength)
            .Select((group, index) => (Index: index, Reason: group.MissingVoters ?? "", Persistence: group.Persistence))
            .Where(static item => item.Reason.Length > 0 || item.Persistence is not null).ToList();
        foreach (var (index, reason, persistence) in DetailFields.BeginSection(ref writer, SectionTag, items, StatusCodec.MaxListLength))
        {
            writer.WriteCount(index);
            writer.WriteString(reason.AsSpan(0, Math.Min(reason.Length, MaxReasonLength)));
            var voters = persistence?.Voters is { Count: <= MaxVoters } listedVoters ? listedVoters : [];
            foreach (var voter in DetailFields.BeginList(ref writer, voters, MaxVoters))
                writer.WriteRaw(voter.AsSpan());
            writer.WriteBool(persistence?.Disk is not null);
            if (persistence?.Disk is not { } disk)
                continue;
            writer.WriteUInt64((ulong)disk.Bytes);
            writer.WriteUInt64((ulong)disk.FlushCount);
            writer.WriteUInt64((ulong)disk.FlushTime.TotalMicroseconds);
        }
    }

    /// <summary>Reads the section, if it is present, and adds its fields to the groups.</summary>
    public static void ReadInto(ref PostcardReader reader, GroupFigures[] groups)
    {
        var count = reader.TryReadSectionTag(SectionTag) ? reader.ReadCount(groups.Length, MinItemBytes) : 0;
        // Each item starts with the index of its group. TryReadVariant reads the index and checks its range.
        for (var i = 0; i < count && reader.TryReadVariant((uint)groups.Length, out var index); i++)
        {
            var reason = StatusCodec.ReadSanitizedText(ref reader, MaxReasonLength);
            var voters = reader.ReadList(MaxVoters, PostcardFields.ReadPeerUnchecked, PeerId.Length);
            DiskTotals? disk = reader.ReadBool() ? new(reader.ReadNumber(), reader.ReadNumber(), reader.ReadDuration()) : null;
            groups[index] = groups[index] with
            {
                MissingVoters = reason.Length > 0 ? reason : null,
                Persistence = voters.Length > 0 || disk is not null ? new PersistenceStatus(voters, disk) : null,
            };
        }
    }
}
