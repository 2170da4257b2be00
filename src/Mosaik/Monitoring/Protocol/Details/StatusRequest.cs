using System.Runtime.InteropServices;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>
/// A request for a status report (docs/protocol/figures.md#the-request). Nodes that run an older Mosaik version read only the network id,
/// and always return the basic report.
/// </summary>
/// <param name="Depth">The level of detail.</param>
/// <param name="ProbeDuration">How long the node should keep probing its peers.</param>
/// <param name="LastEventSequence">The sequence number of the last event that the client has received. Only later events are returned.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct StatusRequest(StatusDepth Depth, TimeSpan ProbeDuration = default, ulong LastEventSequence = 0)
{
    private const byte SectionTag = 0xd0, OfferTag = 0xd1;
    private const uint MaxProbeSeconds = 120;

    /// <summary>Describes the health assessment that the client offers, if any.</summary>
    public AssessmentOffer Offer { get; init; }

    /// <summary>Decodes the bytes after the network id. Missing or unrecognized data is treated as a request for the basic report.</summary>
    public static StatusRequest Read(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes);
        if (!reader.TryReadByte(out var tag) || tag != SectionTag)
            return default;
        if (!reader.TryReadByte(out var depth) || !reader.TryReadUInt32(out var seconds) || !reader.TryReadUInt64(out var lastEventSequence))
            return default;
        var supportedDepth = (StatusDepth)Math.Min(depth, (byte)StatusDepth.Details);
        return new StatusRequest(supportedDepth, TimeSpan.FromSeconds(Math.Min(seconds, MaxProbeSeconds)), lastEventSequence)
        {
            Offer = reader.Unread is [OfferTag, var flags, ..] ? (AssessmentOffer)flags : AssessmentOffer.None,
        };
    }

    public byte[] Encode(NetworkId network)
    {
        if (Depth == StatusDepth.Basic)
            return network.ToByteArray();
        var writer = new PostcardWriter([]);
        writer.WriteRaw(network.AsSpan());
        writer.WriteByte(SectionTag);
        writer.WriteByte((byte)Depth);
        writer.WriteUInt32((uint)Math.Min(ProbeDuration.TotalSeconds, MaxProbeSeconds));
        writer.WriteUInt64(LastEventSequence);
        if (Offer != AssessmentOffer.None)
        {
            writer.WriteByte(OfferTag);
            writer.WriteByte((byte)Offer);
        }

        return writer.ToArrayAndDispose();
    }
}

[Flags]
internal enum AssessmentOffer : byte
{
    None = 0,
    Present = 1,
    FromVoter = 2,

    /// <summary>The assessment is not empty, so a node that wants it must ask for the findings.</summary>
    HasFindings = 4,
}

internal enum StatusDepth : byte
{
    Basic,

    /// <summary>Only the node's name, uptime and version.</summary>
    Name,

    /// <summary>The basic report plus details and events.</summary>
    Details,
}
