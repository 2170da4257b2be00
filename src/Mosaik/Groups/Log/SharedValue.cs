namespace Mosaik.Groups;

/// <summary>Immutable bytes that a state machine stores, and that a <see cref="SharedEntry"/> can reference instead of keeping a copy.</summary>
internal readonly struct SharedValue
{
    /// <summary>The size of a buffer with which <see cref="GetBytes"/> does not allocate.</summary>
    public const int BufferBytes = 4096;

    private readonly object _source;

    public SharedValue(IByteSource source) => _source = source;

    private SharedValue(byte[] bytes) => _source = bytes;

    public static implicit operator SharedValue(byte[] bytes) => new(bytes);

    /// <inheritdoc cref="IByteSource.GetBytes"/>
    public ReadOnlySpan<byte> GetBytes(Span<byte> buffer) => _source is byte[] bytes ? bytes : ((IByteSource)_source).GetBytes(buffer);
}

/// <summary>An object that stores immutable bytes in a form of its own, for example compressed.</summary>
internal interface IByteSource
{
    /// <summary>Returns the bytes, which may be written to <paramref name="buffer"/>. If the buffer is too small, the method allocates an array.</summary>
    ReadOnlySpan<byte> GetBytes(Span<byte> buffer);
}
