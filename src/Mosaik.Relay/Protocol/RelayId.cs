using System.Runtime.InteropServices;

namespace Mosaik.Relay.Protocol;

/// <summary>The id of a node that uses a relay: its Ed25519 public key, as a value type for use as a dictionary key.</summary>
[StructLayout(LayoutKind.Sequential)]
internal readonly record struct RelayId(UInt128 FirstHalf, UInt128 SecondHalf)
{
    /// <summary>Reads the first 32 bytes.</summary>
    public static RelayId FromBytes(ReadOnlySpan<byte> id) => MemoryMarshal.Read<RelayId>(id[..RelayFrame.IdLength]);

    /// <summary>Writes the 32 bytes.</summary>
    public void CopyTo(Span<byte> destination) => MemoryMarshal.Write(destination, this);

    /// <summary>Returns the id as 64 hexadecimal digits.</summary>
    public override string ToString()
    {
        Span<byte> bytes = stackalloc byte[RelayFrame.IdLength];
        CopyTo(bytes);
        return Convert.ToHexStringLower(bytes);
    }
}
