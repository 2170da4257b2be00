using System.Buffers.Binary;
using System.IO.Hashing;
using System.Security.Cryptography;
using System.Text;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Backups.Protocol;

/// <summary>
/// Adds a checksum and optional encryption to an object, a named blob in the backup store (docs/protocol/continuous-backup.md#envelope).
/// Both cover the object's name, so an object under another name counts as damaged. Thread-safe.
/// </summary>
/// <remarks>The format is: magic, format version, cipher, body, checksum. An encrypted body has a salt before it and a tag after it.</remarks>
internal sealed class ObjectCodec(string? key, string? previousKey)
{
    public const int MaxOverhead = HeaderBytes + SaltBytes + TagBytes + ChecksumBytes;

    private const int FormatOffset = 8, CipherOffset = 9, HeaderBytes = 10, SaltBytes = 32, TagBytes = 16, ChecksumBytes = 8;
    private const byte FormatVersion = 1, Unencrypted = 0, Encrypted = 1;

    // A constant nonce is safe, because every object has its own derived key.
    private static readonly byte[] Nonce = new byte[12];

    /// <summary>The codec for objects that hold no application data and must stay readable after a key rotation.</summary>
    public static ObjectCodec Plaintext { get; } = new(null, null);

    public bool IsEncrypting => key is not null;

    private static ReadOnlySpan<byte> Magic => "MOSKOBJ1"u8;

    /// <summary>Writes the object to <paramref name="target"/>, and returns its length.</summary>
    public int Encode(string name, ReadOnlySpan<byte> body, Span<byte> target, RandomSource random)
    {
        Magic.CopyTo(target);
        (target[FormatOffset], target[CipherOffset]) = (FormatVersion, key is null ? Unencrypted : Encrypted);
        var content = target.Slice(HeaderBytes, body.Length + (key is null ? 0 : SaltBytes + TagBytes));
        if (key is null)
        {
            body.CopyTo(content);
        }
        else
        {
            random.Fill(content[..SaltBytes]);
            using var cipher = CreateCipher(key, content[..SaltBytes], name);
            cipher.Encrypt(Nonce, body, content[SaltBytes..^TagBytes], content[^TagBytes..]);
        }

        var end = HeaderBytes + content.Length;
        BinaryPrimitives.WriteUInt64LittleEndian(target[end..], ComputeChecksum(name, target[..end]));
        return end + ChecksumBytes;
    }

    /// <summary>Returns the body of an object, or null if the object is damaged.</summary>
    /// <exception cref="BackupException">The object needs another key or a later release.</exception>
    public ObjectBody? Decode(string name, ReadOnlyMemory<byte> storedObject)
    {
        var bytes = storedObject.Span;
        if (bytes.Length < HeaderBytes + ChecksumBytes || !bytes.StartsWith(Magic)
            || BinaryPrimitives.ReadUInt64LittleEndian(bytes[^ChecksumBytes..]) != ComputeChecksum(name, bytes[..^ChecksumBytes]))
            return null;
        if (bytes[FormatOffset] != FormatVersion || bytes[CipherOffset] > Encrypted)
            throw new BackupException(BackupProblem.Mismatch, "a later version of Mosaik has written the backup; run that version");
        var content = storedObject[HeaderBytes..^ChecksumBytes];
        if (bytes[CipherOffset] == Unencrypted)
            return new ObjectBody(content, UsesCurrentKey: key is null);
        if (bytes.Length < MaxOverhead)
            return null;
        var body = GC.AllocateUninitializedArray<byte>(bytes.Length - MaxOverhead);
        var usesCurrentKey = TryDecrypt(key, name, content.Span, body);
        if (usesCurrentKey || TryDecrypt(previousKey, name, content.Span, body))
            return new ObjectBody(body, usesCurrentKey);
        throw new BackupException(BackupProblem.Mismatch,
            "the backup is encrypted with a key that is not configured; set that key as Mosaik:BackupKey or Mosaik:PreviousBackupKey");
    }

    private static bool TryDecrypt(string? secret, string name, ReadOnlySpan<byte> content, Span<byte> body)
    {
        if (secret is null)
            return false;
        using var cipher = CreateCipher(secret, content[..SaltBytes], name);
        try
        {
            cipher.Decrypt(Nonce, content[SaltBytes..^TagBytes], content[^TagBytes..], body);
            return true;
        }
        catch (AuthenticationTagMismatchException)
        {
            return false;
        }
    }

    private static AesGcm CreateCipher(string secret, ReadOnlySpan<byte> salt, string name)
    {
        Span<byte> derivedKey = stackalloc byte[32];
        HKDF.DeriveKey(HashAlgorithmName.SHA256, Encoding.UTF8.GetBytes(SettingText.Trim(secret)), derivedKey, salt, Encoding.UTF8.GetBytes("mosaik.net/backup/1/" + name));
        return new AesGcm(derivedKey, TagBytes);
    }

    private static ulong ComputeChecksum(string name, ReadOnlySpan<byte> bytes) =>
        XxHash3.HashToUInt64(bytes, unchecked((long)XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(name))));
}

/// <summary>The verified and decrypted content of an object.</summary>
internal sealed record ObjectBody(ReadOnlyMemory<byte> Bytes, bool UsesCurrentKey);
