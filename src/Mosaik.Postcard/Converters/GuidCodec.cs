namespace Mosaik.Postcard.Converters;

/// <summary>Encodes Guid as 16 length-prefixed bytes in big-endian order, like Rust's Uuid.</summary>
internal readonly struct GuidCodec : IValueCodec<Guid>
{
    private const int Length = 16;

    public static int MinimumSize => 1 + Length;

    public static void Write(ref PostcardWriter writer, Guid value)
    {
        writer.WriteByte(Length);
        value.TryWriteBytes(writer.Take(Length), bigEndian: true, out _); // cannot fail: the span is large enough
    }

    public static bool TryRead(ref PostcardReader reader, out Guid value)
    {
        var start = reader.Position;
        value = default;
        if (!reader.TryReadBytes(out var bytes))
            return false;
        if (bytes.Length != Length)
            return reader.Fail(PostcardError.InvalidValue, start);
        value = new Guid(bytes, bigEndian: true);
        return true;
    }
}
