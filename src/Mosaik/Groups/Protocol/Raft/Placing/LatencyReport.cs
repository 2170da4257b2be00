using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Placing;

/// <summary>A member's answer to a latency probe (docs/protocol/groups.md#measuring-latency).</summary>
/// <param name="Reluctance">The factor of the member's leadership preference minus one, or <see cref="NeverLeads"/> for an observer.</param>
/// <param name="HasSteppedDown">Whether the member has recently given up leadership on request, and must not get it back.</param>
/// <param name="FlushLatency">How long the member takes to make an entry durable.</param>
/// <param name="WriteLatency">How long a write would take if the member were the leader.</param>
internal sealed record LatencyReport(int Reluctance, bool HasSteppedDown, TimeSpan FlushLatency, TimeSpan WriteLatency)
{
    public const int NeverLeads = int.MaxValue;

    private const byte WitnessTag = 1;

    /// <summary>The highest latency, which also stands for a latency that has not been measured.</summary>
    public static readonly TimeSpan MaxLatency = TimeSpan.FromMinutes(1);

    /// <summary>Set if the sender reports a cut link: the peer that the receiver may lack, and the number of the sender's bonds.</summary>
    public (PeerId Peer, int BondCount)? Witness { get; init; }

    /// <summary>Reads a report that follows the message kind, or returns null if it is malformed. Trailing bytes are reserved.</summary>
    public static LatencyReport? Read(ReadOnlySpan<byte> body)
    {
        var reader = new PostcardReader(body);
        var report = new LatencyReport((int)reader.ReadUInt32(NeverLeads), reader.ReadBool(), ReadLatency(ref reader), ReadLatency(ref reader));
        if (reader.Unread.StartsWith(WitnessTag) && reader.TryReadByte(out _))
            report = report with { Witness = (reader.ReadPeerUnchecked(), (int)reader.ReadUInt32(int.MaxValue)) };
        return reader.IsValid() ? report : null;
    }

    public SharedFrame Encode()
    {
        var writer = new PostcardWriter([]);
        writer.WriteUInt32((uint)Reluctance);
        writer.WriteBool(HasSteppedDown);
        writer.WriteUInt64((ulong)TimeMath.Min(FlushLatency, MaxLatency).TotalMicroseconds);
        writer.WriteUInt64((ulong)TimeMath.Min(WriteLatency, MaxLatency).TotalMicroseconds);
        if (Witness is var (peer, bondCount))
        {
            writer.WriteByte(WitnessTag);
            writer.WriteRaw(peer.AsSpan());
            writer.WriteCount(bondCount);
        }

        return RaftFrames.Encode(RaftMessageKind.LatencyReport, writer.ToArrayAndDispose());
    }

    private static TimeSpan ReadLatency(ref PostcardReader reader) =>
        TimeSpan.FromMicroseconds((long)reader.ReadUInt64((ulong)MaxLatency.TotalMicroseconds));
}
