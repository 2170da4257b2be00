using System.Buffers;
using System.Globalization;
using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Storage.Protocol;

/// <summary>
/// Reads and formats the optional text file <c>voters</c>. Each line describes one voter: the peer id and incarnation in hex, the storage
/// type (<c>disk</c> or <c>memory</c>), and the node name. A further line with <c>level</c> in place of the storage type has the voter's
/// highest feature level.
/// </summary>
/// <remarks>An incarnation is a random id that changes when a node restarts without its Raft state.</remarks>
internal static class VotersFile
{
    public const string FileName = "voters";

    /// <summary>Formats the file. Omits voters whose storage type is unknown.</summary>
    public static string Format(IEnumerable<VoterRecord> voters) => string.Concat(
        from voter in voters
        where voter.HasDisk is not null
        let id = FormatId(voter.Member)
        select $"{id} {(voter.HasDisk == true ? "disk" : "memory")} {voter.Name}\n" + (voter.MaxLevel > 1 ? FormattableString.Invariant($"{id} level {voter.MaxLevel}\n") : ""));

    /// <summary>Reads the file and skips corrupted lines. The node relearns their content when it next connects to those voters.</summary>
    public static IReadOnlyList<VoterRecord> Read(IDisk disk)
    {
        var lines = (TextFile.ReadText(disk, FileName) ?? "").Split('\n');
        return [.. lines.Select(Parse).OfType<VoterRecord>().DistinctBy(static voter => voter.Member).Select(voter => voter with { MaxLevel = FindLevel(voter.Member) })];

        int FindLevel(GroupMember member) => lines.Max(line =>
            line.Split(' ') is [var id, "level", var text] && id == FormatId(member) && byte.TryParse(text, CultureInfo.InvariantCulture, out var level) ? level : 1);
    }

    private static string FormatId(GroupMember member) => $"{Convert.ToHexStringLower(member.PeerId.AsSpan())}{member.Incarnation}";

    private static VoterRecord? Parse(string line)
    {
        Span<byte> id = stackalloc byte[GroupMember.Length];
        if (line.Split(' ', 3) is not [{ Length: 2 * GroupMember.Length } hex, ("disk" or "memory") and var storage, var name]
            || Convert.FromHexString(hex, id, out _, out _) != OperationStatus.Done)
            return null;
        return new VoterRecord(GroupMember.FromRaw(id), RecentNames.IsValidName(name) ? name : null, storage is "disk");
    }
}
