using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>
/// Extension methods that let a hand-written parser read postcard fields without checking for an error after each field. A failed read
/// returns a default value and records the error in the reader. The caller must check <see cref="IsValid"/> before using the parsed values.
/// </summary>
internal static class PostcardFields
{
    public delegate T ItemReader<out T>(ref PostcardReader reader);

    public static bool IsValid(this in PostcardReader reader) => reader.Error == PostcardError.None;

    /// <summary>Marks the input as invalid unless a condition holds. Returns whether the input is still valid.</summary>
    public static bool Require(this ref PostcardReader reader, bool condition) => condition ? reader.IsValid() : reader.Fail(PostcardError.InvalidValue);

    public static byte ReadByte(this ref PostcardReader reader) => reader.TryReadByte(out var value) ? value : default;

    /// <summary>Reads a Boolean, or the tag of an optional value.</summary>
    public static bool ReadBool(this ref PostcardReader reader) => reader.TryReadBool(out var value) && value;

    public static ushort ReadUInt16(this ref PostcardReader reader) => reader.TryReadUInt16(out var value) ? value : default;

    public static uint ReadUInt32(this ref PostcardReader reader, uint max = uint.MaxValue) =>
        reader.TryReadUInt32(out var value) && reader.Require(value <= max) ? value : 0;

    public static ulong ReadUInt64(this ref PostcardReader reader, ulong max = ulong.MaxValue) =>
        reader.TryReadUInt64(out var value) && reader.Require(value <= max) ? value : 0;

    public static ReadOnlySpan<byte> ReadBytes(this scoped ref PostcardReader reader, int maxLength = int.MaxValue) =>
        reader.TryReadBytes(maxLength, out var bytes) ? bytes : default;

    /// <summary>
    /// Reads length-prefixed bytes as a slice of <paramref name="message"/>, without copying. The reader must have been created over
    /// <paramref name="message"/>.
    /// </summary>
    public static ReadOnlyMemory<byte> ReadSlice(this ref PostcardReader reader, ReadOnlyMemory<byte> message) =>
        reader.TryReadBytes(out var bytes) ? message.Slice(reader.Position - bytes.Length, bytes.Length) : default;

    public static string ReadString(this ref PostcardReader reader, int maxLength) =>
        reader.TryReadString(out var text) && reader.Require(text.Length <= maxLength) ? text : "";

    public static UniqueId ReadId(this ref PostcardReader reader) => reader.TryReadRaw(UniqueId.Length, out var raw) ? UniqueId.FromRaw(raw) : default;

    /// <summary>Reads a peer id without checking that it is a valid public key.</summary>
    public static PeerId ReadPeerUnchecked(this ref PostcardReader reader) =>
        reader.TryReadRaw(PeerId.Length, out var raw) ? PeerId.FromRawUnchecked(raw) : default;

    /// <summary>
    /// Reads a list's item count. Fails if the count exceeds <paramref name="maxCount"/> or the number of items that fit in the remaining
    /// input.
    /// </summary>
    public static int ReadCount(this ref PostcardReader reader, int maxCount, int minItemBytes = 1) =>
        reader.TryReadCount(minItemBytes, out var count) && reader.Require(count <= maxCount) ? count : 0;

    /// <summary>Reads a list, whose length is checked as in <see cref="ReadCount"/>. The list is empty if the input is invalid.</summary>
    public static T[] ReadList<T>(this ref PostcardReader reader, int maxCount, ItemReader<T> readItem, int minItemBytes = 1)
    {
        var items = new T[reader.ReadCount(maxCount, minItemBytes)];
        for (var i = 0; i < items.Length && reader.IsValid(); i++)
            items[i] = readItem(ref reader);
        return reader.IsValid() ? items : [];
    }
}
