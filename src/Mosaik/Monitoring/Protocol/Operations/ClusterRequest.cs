using Mosaik.Groups.Protocol.Histories;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Operations;

/// <summary>An operator's request to one node (docs/protocol/cluster.md#requests).</summary>
/// <param name="Network">The target network.</param>
/// <param name="Operation">What the node should do.</param>
/// <param name="Group">The group; unused in a survey.</param>
/// <param name="History">The history that the operator has seen on the node, so that a late or repeated request changes no other one.</param>
/// <param name="Proof">The proof of the group's key, if that is a secret.</param>
/// <param name="Rivals">The histories to discard.</param>
internal sealed record ClusterRequest(NetworkId Network, ClusterOperation Operation, GroupId Group, UniqueId History, UniqueId Proof, IReadOnlyList<UniqueId> Rivals)
{
    public const int MaxBytes = 4096;

    /// <summary>Reads a request, or returns null if it is malformed. Trailing bytes are reserved for later releases.</summary>
    public static ClusterRequest? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes);
        var request = new ClusterRequest(
            (NetworkId)reader.ReadId(), (ClusterOperation)reader.ReadByte(), (GroupId)reader.ReadId(), reader.ReadId(), reader.ReadId(),
            reader.ReadList(GroupHistory.MaxSuperseded, static (ref r) => r.ReadId(), UniqueId.Length));
        return reader.IsValid() ? request : null;
    }

    public byte[] Encode()
    {
        var writer = new PostcardWriter([]);
        writer.WriteRaw(Network.ToByteArray());
        writer.WriteByte((byte)Operation);
        writer.WriteRaw([.. Group.ToByteArray(), .. History.ToByteArray(), .. Proof.ToByteArray()]);
        writer.WriteCount(Rivals.Count);
        foreach (var rival in Rivals)
            writer.WriteRaw(rival.ToByteArray());
        return writer.Finish();
    }
}

internal enum ClusterOperation : byte
{
    Survey,
    Recover,
    Keep,
    Export,
}
