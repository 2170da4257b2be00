using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>
/// Reads the fields of details one after the other. After the first that is wrong all are empty, so that it is asked once, at the end.
/// </summary>
internal ref struct DetailFields(ReadOnlySpan<byte> bytes)
{
    private const long LongestMicroseconds = 100L * 365 * 24 * 3600 * 1_000_000;

    private PostcardReader _reader = new(bytes);

    public bool HasFailed { get; private set; }

    public static void WriteTime(ref PostcardWriter writer, TimeSpan time) => writer.WriteUInt64((ulong)Math.Max(0, time.TotalMicroseconds));

    public static void WriteText(ref PostcardWriter writer, string text, int longest = FiguresCodec.MaxName) =>
        writer.WriteString(FiguresCodec.Shorten(text, longest));

    /// <summary>Writes the length of a list, and returns the items that the caller must write next.</summary>
    public static IEnumerable<T> Counted<T>(ref PostcardWriter writer, IReadOnlyList<T> items, int most)
    {
        writer.WriteCount(Math.Min(items.Count, most));
        return items.Take(most);
    }

    /// <summary>Whether a part begins here; its mark is read then.</summary>
    public bool Begins(byte mark) => !HasFailed && _reader.Unread is [var next, ..] && next == mark && _reader.TryReadByte(out _);

    public long Number(long most = long.MaxValue)
    {
        var number = 0UL;
        HasFailed = HasFailed || !_reader.TryReadUInt64(out number);
        return (long)Math.Min(number, (ulong)most);
    }

    public int SmallNumber() => (int)Number(ushort.MaxValue);

    public TimeSpan Time() => TimeSpan.FromTicks(Number(LongestMicroseconds) * TimeSpan.TicksPerMicrosecond);

    /// <summary>Whatever could be more than a text on a terminal is written out, as <c>\u001B</c>.</summary>
    public string Text(int longest = FiguresCodec.MaxName)
    {
        string? text = null;
        HasFailed = HasFailed || !_reader.TryReadString(out text) || text.Length > longest;
        return HasFailed || text is null ? "" : SettingText.Visible(text);
    }

    public UniqueId Id()
    {
        Span<byte> raw = stackalloc byte[UniqueId.Length];
        HasFailed = HasFailed || !_reader.TryReadRaw(raw);
        return UniqueId.FromRaw(raw);
    }

    public PeerId Peer()
    {
        var id = Id();
        return PeerId.FromRawUnchecked(id.AsSpan());
    }

    /// <summary>Room for a list, whose items are read next.</summary>
    public T[] List<T>(int most)
    {
        var count = 0;
        HasFailed = HasFailed || !_reader.TryReadCount(1, out count) || count > most;
        return HasFailed ? [] : new T[count];
    }
}
