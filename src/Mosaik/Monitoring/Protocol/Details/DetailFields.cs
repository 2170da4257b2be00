using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>
/// Helpers that read and write the fields of a status report. Read errors are handled as described in <see cref="PostcardFields"/>.
/// </summary>
internal static class DetailFields
{
    private const long MaxMicroseconds = 100L * 365 * 24 * 3600 * 1_000_000;

    public static void WriteDuration(ref PostcardWriter writer, TimeSpan duration) => writer.WriteUInt64((ulong)Math.Max(0, duration.TotalMicroseconds));

    public static void WriteText(ref PostcardWriter writer, string text, int maxLength = StatusCodec.MaxNameLength) =>
        writer.WriteString(StatusCodec.Truncate(text, maxLength));

    /// <summary>Writes 0 if the id is empty, and otherwise 1 followed by the id.</summary>
    public static void WriteOptionalId(ref PostcardWriter writer, scoped ReadOnlySpan<byte> id)
    {
        writer.WriteBool(!id.IsEmpty);
        writer.WriteRaw(id);
    }

    /// <summary>Writes the length of a list, and returns the items that the caller must write next.</summary>
    public static IEnumerable<T> BeginList<T>(ref PostcardWriter writer, IReadOnlyList<T> items, int maxCount)
    {
        writer.WriteCount(Math.Min(items.Count, maxCount));
        return items.Take(maxCount);
    }

    /// <summary>Starts an optional section that consists of one list. The section is omitted if the list is empty.</summary>
    public static IEnumerable<T> BeginSection<T>(ref PostcardWriter writer, byte tag, IReadOnlyList<T> items, int maxCount)
    {
        if (items.Count == 0)
            return [];
        writer.WriteByte(tag);
        return BeginList(ref writer, items, maxCount);
    }

    /// <summary>
    /// Consumes the tag byte that starts an optional section. Returns false, without advancing, if the next byte is not that tag.
    /// </summary>
    public static bool TryReadSectionTag(this ref PostcardReader reader, byte tag) => reader.Unread.StartsWith(tag) && reader.TryReadByte(out _);

    /// <summary>Reads a number and clamps it, because a later release may send larger values.</summary>
    public static long ReadNumber(this ref PostcardReader reader, long max = long.MaxValue) => (long)Math.Min(reader.ReadUInt64(), (ulong)max);

    public static int ReadClampedUInt16(this ref PostcardReader reader) => (int)reader.ReadNumber(ushort.MaxValue);

    public static TimeSpan ReadDuration(this ref PostcardReader reader) => TimeSpan.FromMicroseconds(reader.ReadNumber(MaxMicroseconds));

    /// <summary>Reads a string, and escapes the characters that a terminal would interpret.</summary>
    public static string ReadText(this ref PostcardReader reader, int maxLength = StatusCodec.MaxNameLength) =>
        SettingText.EscapeAndTruncate(reader.ReadString(maxLength), maxLength);
}
