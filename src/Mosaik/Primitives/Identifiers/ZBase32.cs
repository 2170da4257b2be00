namespace Mosaik.Primitives;

/// <summary>z-base-32, the Base32 variant in which public keys are written as DNS labels.</summary>
internal static class ZBase32
{
    private const string Alphabet = "ybndrfg8ejkmcpqxot1uwisza345h769";

    /// <summary>Encodes bytes without padding.</summary>
    public static string Encode(ReadOnlySpan<byte> bytes) => Base32.Encode(bytes, Alphabet);
}
