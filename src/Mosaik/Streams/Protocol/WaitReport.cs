using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol;

/// <summary>States that the sender of a <see cref="WaitReport"/> cannot read on until another reader does.</summary>
/// <param name="Reader">The random id of that consumer or member.</param>
/// <param name="Length">The number of blocked streams on the way, which is 0 for the sender itself.</param>
/// <param name="Streams">The names of those streams, each followed by an arrow.</param>
internal sealed record WaitPath(ulong Reader, int Length, string Streams);

/// <summary>
/// The frame with which a reader whose write is blocked tells its own producers which readers it waits for
/// (docs/protocol/streams.md#write-cycles). It travels against the messages, so backpressure never delays it.
/// </summary>
internal static class WaitReport
{
    public const byte Kind = 0x80;

    /// <summary>The bits that are set in each reader's id, and that <see cref="Presume"/> clears.</summary>
    public const ulong CertainBits = 3;

    /// <summary>The limits of one reader's paths. The length also ends a path that keeps circling after its reader has stopped waiting.</summary>
    public const int MaxPaths = 256, MaxPathLength = 16;

    /// <summary>The interval between a reader's reports.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200);

    /// <summary>How long a reported path is valid, and how long a reader continues to report after a write was blocked.</summary>
    public static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(1);

    private const int MaxTextLength = 160, MaxTextBytes = 3 * MaxTextLength, PathsPerFrame = 8; // a frame has at most 4,096 bytes
    private const string Arrow = " -> ";

    /// <summary>Returns the path of a reader that is blocked by <paramref name="stream"/>, whose receiver has reported <paramref name="path"/>.</summary>
    public static WaitPath Extend(string stream, WaitPath path)
    {
        var text = $"{stream}{Arrow}{path.Streams}";
        return new(path.Reader, path.Length + 1, text.Length <= MaxTextLength ? text : $"{text[..(MaxTextLength / 2)]}...{Arrow}");
    }

    /// <summary>Returns the id that replaces a reader's id in a path through a write without a mark. Such a path may be no wait at all.</summary>
    /// <param name="reader">The id.</param>
    /// <param name="isUrgent">Whether trials can no longer help that write, so that another producer must end the deadlock, if it is one.</param>
    public static ulong Presume(ulong reader, bool isUrgent) => reader & ~(isUrgent ? 1 : CertainBits);

    /// <summary>Encodes the reader itself, and the shortest path to each other reader.</summary>
    public static byte[][] Encode(ulong reader, IEnumerable<WaitPath> paths) =>
    [
        .. paths.Prepend(new(reader, 0, "")).Where(static path => path.Length <= MaxPathLength)
            .OrderBy(static path => (path.Length > 0 && (path.Reader & CertainBits) != CertainBits, path.Length))
            .DistinctBy(static path => path.Reader).Take(MaxPaths).Chunk(PathsPerFrame).Select(EncodeFrame),
    ];

    /// <summary>Decodes a frame that starts with <see cref="Kind"/>, up to its end or its first malformed path.</summary>
    public static List<WaitPath> Decode(ReadOnlySpan<byte> frame)
    {
        List<WaitPath> paths = [];
        var reader = new PostcardReader(frame[1..]);
        while (reader.TryReadUInt64(out var id) && reader.TryReadByte(out var length) && reader.TryReadBytes(MaxTextBytes, out var text))
            paths.Add(new(id, length, SettingText.Visible(System.Text.Encoding.UTF8.GetString(text))));
        return paths;
    }

    private static byte[] EncodeFrame(WaitPath[] paths)
    {
        var writer = new PostcardWriter(stackalloc byte[512]);
        writer.WriteRaw([Kind]);
        foreach (var path in paths)
        {
            writer.WriteUInt64(path.Reader);
            writer.WriteRaw([(byte)path.Length]);
            writer.WriteBytes(System.Text.Encoding.UTF8.GetBytes(path.Streams));
        }

        return writer.ToArrayAndDispose();
    }
}
