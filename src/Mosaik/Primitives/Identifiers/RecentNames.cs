using System.Buffers.Binary;

namespace Mosaik.Primitives;

/// <summary>What ids were called lately in this process, so that messages can name what an id only hashes. Thread-safe.</summary>
/// <remarks>
/// An id stays 32 bytes and nothing else. Each has a few places in a table of fixed size, which a later one may take: who needs a name for
/// long asks soon and keeps it.
/// </remarks>
internal static class RecentNames
{
    /// <summary>The format of ids that shows a name.</summary>
    public const string Format = "N";

    /// <summary>Most characters of a name that is given to a node or a group.</summary>
    public const int MaxLength = 64;

    private const int Places = 16 * 1024, Tries = 4;

    private static readonly Named?[] Names = new Named?[Places];

    /// <summary>An id was made from this text, or is called so. Its own digits are no name.</summary>
    public static void Note(UniqueId id, string text)
    {
        if (text.Length == 2 * UniqueId.Length && text.All(char.IsAsciiHexDigit))
            return;
        var first = PlaceOf(id);
        var place = first;
        for (var i = first; i < first + Tries; i++)
        {
            var named = Volatile.Read(ref Names[i]);
            if (named is not null && named.Id != id)
                continue;
            if (named?.Name == text)
                return;
            place = i;
            break;
        }

        Volatile.Write(ref Names[place], new Named(id, text.Length == 0 ? "\"\"" : SettingText.Visible(text)));
    }

    /// <summary>The name, fit for a log; null if none is known.</summary>
    public static string? Find(UniqueId id)
    {
        var first = PlaceOf(id);
        for (var i = first; i < first + Tries; i++)
        {
            if (Volatile.Read(ref Names[i]) is { } named && named.Id == id)
                return named.Name;
        }

        return null;
    }

    /// <summary>For people: <c>prices (3d1d92230f)</c>, or the beginning of the id alone.</summary>
    public static string Describe(UniqueId id) => Find(id) is { } name ? $"{name} ({id:S})" : id.ToString("S", null);

    /// <summary>Whether a text can be the name of a node or a group.</summary>
    public static bool IsName(string text) => text.Length <= MaxLength && !string.IsNullOrWhiteSpace(text) && SettingText.Visible(text) == text;

    private static int PlaceOf(UniqueId id) => BinaryPrimitives.ReadUInt16LittleEndian(id.AsSpan()) % (Places - Tries);

    private sealed record Named(UniqueId Id, string Name);
}
