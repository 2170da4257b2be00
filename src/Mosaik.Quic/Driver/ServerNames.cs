namespace Mosaik.Quic.Driver;

/// <summary>
/// Builds the TLS server name (SNI) that a client sends: the server's public key in base32hex, followed by the reserved domain
/// ".iroh.invalid".
/// </summary>
internal static class ServerNames
{
    private const string Alphabet = "0123456789abcdefghijklmnopqrstuv";
    private const string Domain = ".iroh.invalid";
    private const int BitsPerDigit = 5;

    public static string FromPublicKey(ReadOnlySpan<byte> publicKey)
    {
        Span<char> name = stackalloc char[((publicKey.Length * 8) + BitsPerDigit - 1) / BitsPerDigit];
        var (buffer, bitCount, position) = (0u, 0, 0);
        foreach (var b in publicKey)
        {
            buffer = (buffer << 8) | b;
            bitCount += 8;
            while (bitCount >= BitsPerDigit)
            {
                bitCount -= BitsPerDigit;
                name[position++] = Alphabet[(int)(buffer >> bitCount) & 31];
            }
        }
        if (bitCount > 0)
            name[position] = Alphabet[(int)(buffer << (BitsPerDigit - bitCount)) & 31];
        return string.Concat(name, Domain);
    }
}
