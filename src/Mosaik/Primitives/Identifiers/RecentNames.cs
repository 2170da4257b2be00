using System.Buffers.Binary;

namespace Mosaik.Primitives;

/// <summary>The texts from which ids were made lately, so that messages can name what an id only hashes. Thread-safe.</summary>
/// <remarks>
/// An id stays 32 bytes and nothing else. Each has one place in a table of fixed size, which a later one may take: who needs a name for
/// long asks soon and keeps it.
/// </remarks>
internal sealed class RecentNames
{
    private const int Places = 4096;

    private readonly Named?[] _names = new Named?[Places];

    /// <summary>An id was made from this text. Its own digits are no name.</summary>
    public void Note(UniqueId id, string text)
    {
        ref var place = ref _names[PlaceOf(id)];
        if (place?.Id != id && !(text.Length == 2 * UniqueId.Length && text.All(char.IsAsciiHexDigit)))
            Volatile.Write(ref place, new Named(id, text.Length == 0 ? "\"\"" : SettingText.Visible(text)));
    }

    /// <summary>The name, fit for a log; null if none is known.</summary>
    public string? Find(UniqueId id) => Volatile.Read(ref _names[PlaceOf(id)]) is { } named && named.Id == id ? named.Name : null;

    private static int PlaceOf(UniqueId id) => BinaryPrimitives.ReadUInt16LittleEndian(id.AsSpan()) % Places;

    private sealed record Named(UniqueId Id, string Name);
}
