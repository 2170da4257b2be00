using System.Buffers;
using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Storage.Protocol;

/// <summary>
/// Reads and formats the optional text file <c>voters</c>. Each line describes one voter: the peer id and incarnation in hex, the storage
/// type (<c>disk</c> or <c>memory</c>), and the node name.
/// </summary>
/// <remarks>An incarnation is a random id that changes when a node restarts without its Raft state.</remarks>
internal static class VotersFile
{
    public const string FileName = "voters";

    /// <summary>Formats the file. Omits voters whose storage type is unknown.</summary>
    public static string Format(IEnumerable<VoterRecord> voters) => string.Concat(
        from voter in voters
        where voter.HasDisk is not null
        select $"{Convert.ToHexStringLower(voter.Member.PeerId.AsSpan())}{voter.Member.Incarnation} {(voter.HasDisk == true ? "disk" : "memory")} {voter.Name}\n");

    /// <summary>Reads the file and skips corrupted lines. The node relearns their content when it next connects to those voters.</summary>
    public static IReadOnlyList<VoterRecord> Read(IDisk disk) =>
        [.. (TextFile.ReadText(disk, FileName) ?? "").Split('\n').Select(Parse).OfType<VoterRecord>().DistinctBy(static voter => voter.Member)];

    private static VoterRecord? Parse(string line)
    {
        Span<byte> id = stackalloc byte[GroupMember.Length];
        if (line.Split(' ', 3) is not [{ Length: 2 * GroupMember.Length } hex, ("disk" or "memory") and var storage, var name]
            || Convert.FromHexString(hex, id, out _, out _) != OperationStatus.Done)
            return null;
        return new VoterRecord(GroupMember.FromRaw(id), RecentNames.IsValidName(name) ? name : null, storage is "disk");
    }
}
