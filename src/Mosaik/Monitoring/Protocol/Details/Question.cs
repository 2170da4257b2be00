using System.Runtime.InteropServices;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>What is asked for (docs/protocol/figures.md#the-request). Nodes of earlier versions read the network alone, and tell their figures.</summary>
/// <param name="Depth">How much.</param>
/// <param name="ProbeFor">For how long the node is to find out whom it reaches.</param>
/// <param name="EventsAfter">The last of its events that is known.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Question(QuestionDepth Depth, TimeSpan ProbeFor = default, ulong EventsAfter = 0)
{
    private const byte Mark = 0xd0;
    private const uint LongestProbeSeconds = 120;

    /// <summary>Reads what follows the network. What it does not understand asks for figures.</summary>
    public static Question Read(ReadOnlySpan<byte> rest)
    {
        var reader = new PostcardReader(rest);
        return reader.TryReadByte(out var mark) && mark == Mark && reader.TryReadByte(out var depth)
            && reader.TryReadUInt32(out var seconds) && reader.TryReadUInt64(out var after)
            ? new Question(
                (QuestionDepth)Math.Min(depth, (byte)QuestionDepth.Details), TimeSpan.FromSeconds(Math.Min(seconds, LongestProbeSeconds)), after)
            : default;
    }

    public byte[] Encode(NetworkId network)
    {
        if (Depth == QuestionDepth.Figures)
            return network.ToByteArray();
        var writer = new PostcardWriter([]);
        writer.WriteRaw(network.AsSpan());
        writer.WriteByte(Mark);
        writer.WriteByte((byte)Depth);
        writer.WriteUInt32((uint)Math.Min(ProbeFor.TotalSeconds, LongestProbeSeconds));
        writer.WriteUInt64(EventsAfter);
        return writer.Finish();
    }
}

internal enum QuestionDepth : byte
{
    Figures,

    /// <summary>Only that the node is there, and what it is called.</summary>
    Name,

    /// <summary>Figures, details and events.</summary>
    Details,
}
