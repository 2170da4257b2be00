namespace Mosaik.Quic.Wire;

/// <summary>Writes and reads transport parameters, each encoded as an id, a length and a value (RFC 9000 §18).</summary>
internal ref struct TransportParameterCodec(Span<byte> destination)
{
    private readonly Span<byte> _destination = destination;

    public int BytesWritten { get; private set; }

    public void WriteInteger(ulong id, ulong value)
    {
        WriteVarInt(id);
        WriteVarInt((ulong)VarInt.GetLength(value));
        WriteVarInt(value);
    }

    public void WriteUnlessDefault(ulong id, ulong value, ulong defaultValue = 0)
    {
        if (value != defaultValue)
            WriteInteger(id, value);
    }

    public void WriteConnectionId(ulong id, in ConnectionId value)
    {
        WriteVarInt(id);
        WriteVarInt((ulong)value.Length);
        BytesWritten += value.CopyTo(_destination[BytesWritten..]);
    }

    /// <summary>Writes a parameter with a raw, possibly empty value.</summary>
    public void WriteBytes(ulong id, scoped ReadOnlySpan<byte> value)
    {
        WriteVarInt(id);
        WriteVarInt((ulong)value.Length);
        value.CopyTo(_destination[BytesWritten..]);
        BytesWritten += value.Length;
    }

    /// <summary>Advances past the parameter at <paramref name="position"/>. Returns false if it is truncated.</summary>
    public static bool TrySkip(ReadOnlySpan<byte> source, ref int position, out ulong id)
    {
        if (!VarInt.TryRead(source, ref position, out id) || !VarInt.TryRead(source, ref position, out var length)
            || length > (ulong)(source.Length - position))
        {
            return false;
        }
        position += (int)length;
        return true;
    }

    /// <summary>Reads the parameter at <paramref name="position"/>, which must be complete, and advances past it.</summary>
    public static ReadOnlySpan<byte> ReadNext(ReadOnlySpan<byte> source, ref int position, out ulong id)
    {
        VarInt.TryRead(source, ref position, out id);
        VarInt.TryRead(source, ref position, out var length);
        var value = source.Slice(position, (int)length);
        position += value.Length;
        return value;
    }

    private void WriteVarInt(ulong value) => BytesWritten += VarInt.Write(_destination[BytesWritten..], value);
}
