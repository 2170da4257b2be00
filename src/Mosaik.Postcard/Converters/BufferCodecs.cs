using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;

namespace Mosaik.Postcard.Converters;

/// <summary>Encodes a byte array as its length followed by the raw bytes.</summary>
internal readonly struct ByteArrayCodec : IValueCodec<byte[]>
{
    public static void Write(ref PostcardWriter writer, byte[] value)
    {
        if (value is null)
            NullValue.Throw<byte[]>();
        writer.WriteBytes(value);
    }

    public static bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out byte[] value)
    {
        var success = reader.TryReadBytes(out var bytes);
        value = success ? bytes.ToArray() : null;
        return success;
    }
}

/// <summary>Encodes Memory&lt;byte&gt; as its length followed by the raw bytes.</summary>
internal readonly struct MemoryCodec : IValueCodec<Memory<byte>>
{
    public static void Write(ref PostcardWriter writer, Memory<byte> value) => writer.WriteBytes(value.Span);

    public static bool TryRead(ref PostcardReader reader, out Memory<byte> value)
    {
        var success = reader.TryReadBytes(out var bytes);
        value = success ? bytes.ToArray() : default;
        return success;
    }
}

/// <summary>Encodes ReadOnlyMemory&lt;byte&gt; as its length followed by the raw bytes.</summary>
internal readonly struct ReadOnlyMemoryCodec : IValueCodec<ReadOnlyMemory<byte>>
{
    public static void Write(ref PostcardWriter writer, ReadOnlyMemory<byte> value) => writer.WriteBytes(value.Span);

    public static bool TryRead(ref PostcardReader reader, out ReadOnlyMemory<byte> value)
    {
        var success = reader.TryReadBytes(out var bytes);
        value = success ? bytes.ToArray() : default;
        return success;
    }
}

/// <summary>Encodes ImmutableArray&lt;byte&gt; as its length followed by the raw bytes.</summary>
internal readonly struct ImmutableBytesCodec : IValueCodec<ImmutableArray<byte>>
{
    public static void Write(ref PostcardWriter writer, ImmutableArray<byte> value)
    {
        if (value.IsDefault)
            NullValue.Throw<ImmutableArray<byte>>();
        writer.WriteBytes(value.AsSpan());
    }

    public static bool TryRead(ref PostcardReader reader, out ImmutableArray<byte> value)
    {
        var success = reader.TryReadBytes(out var bytes);
        value = success ? ImmutableCollectionsMarshal.AsImmutableArray(bytes.ToArray()) : default;
        return success;
    }
}
