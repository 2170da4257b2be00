namespace Mosaik.Mainline.Protocol;

/// <summary>A value in bencode, the serialization format of BitTorrent messages (BEP 3).</summary>
internal abstract record BencodeValue
{
    private BencodeValue()
    {
    }

    public sealed record Integer(long Value) : BencodeValue;

    /// <summary>A string of bytes.</summary>
    public sealed record Bytes(ReadOnlyMemory<byte> Value) : BencodeValue
    {
        /// <summary>Encodes the string as UTF-8.</summary>
        public Bytes(string text)
            : this(System.Text.Encoding.UTF8.GetBytes(text))
        {
        }
    }

    public sealed record Sequence(IReadOnlyList<BencodeValue> Items) : BencodeValue;

    /// <summary>A dictionary. Keys are byte strings decoded as Latin-1, so ordinal order equals byte order.</summary>
    public sealed record Dictionary(SortedDictionary<string, BencodeValue> Items) : BencodeValue
    {
        public Dictionary()
            : this(new SortedDictionary<string, BencodeValue>(StringComparer.Ordinal))
        {
        }

        /// <summary>Returns the byte string for the key, or null if the key is missing or has another type.</summary>
        public ReadOnlyMemory<byte>? GetBytes(string key) => Items.GetValueOrDefault(key) is Bytes { Value: var value } ? value : default(ReadOnlyMemory<byte>?);

        /// <summary>Returns the integer for the key, or null if the key is missing or has another type.</summary>
        public long? GetInteger(string key) => Items.GetValueOrDefault(key) is Integer { Value: var value } ? value : null;

        /// <summary>Adds the byte string in place unless it is null, and returns this dictionary.</summary>
        public Dictionary Set(string key, ReadOnlyMemory<byte>? value) => value is { } bytes ? Set(key, new Bytes(bytes)) : this;

        /// <summary>Adds the integer in place unless it is null, and returns this dictionary.</summary>
        public Dictionary Set(string key, long? value) => value is { } number ? Set(key, new Integer(number)) : this;

        public Dictionary Set(string key, BencodeValue value)
        {
            Items[key] = value;
            return this;
        }
    }
}
