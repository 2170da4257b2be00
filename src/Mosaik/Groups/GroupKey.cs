using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using Mosaik.Discovery;
using Mosaik.Groups.Driver;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Groups;

/// <summary>The 32-byte shared secret that a node needs to join a group.</summary>
/// <remarks>
/// The key is never sent over the network; members prove to each other that they know it. Together with the
/// configuration, it determines the <see cref="GroupId"/>. Keys are compared in constant time, and <c>ToString</c>
/// hides all but two bytes.
/// </remarks>
[PostcardConverter(typeof(GroupKeyPostcardConverter))]
public sealed class GroupKey : IEquatable<GroupKey>
{
    /// <summary>The length of a key in bytes.</summary>
    public const int Length = UniqueId.Length;

    private readonly UniqueId _secret;

    private GroupKey(UniqueId secret) => _secret = secret;

    /// <summary>The raw secret, from which membership proofs are computed.</summary>
    internal UniqueId Secret => _secret;

    /// <summary>
    /// Whether the key is confidential. False if the key is derived only from names that any node may know. An operator can then administer
    /// the group without supplying the key.
    /// </summary>
    internal bool IsSecret { get; private init; } = true;

    /// <summary>The name from which <see cref="FromGroupName"/> has derived the key; null for any other key.</summary>
    internal string? GroupName { get; private init; }

    /// <summary>
    /// Returns the key that a host's <c>AddGroup</c> derives from the group's name, so that a node without a host can join that group. The key
    /// is not secret: every node of the network can join, so protect the network with <c>NetworkOptions.Key</c>.
    /// </summary>
    /// <param name="name">The group's name, which must be unique in the network.</param>
    /// <returns>The key.</returns>
    /// <exception cref="ArgumentException">The name is empty.</exception>
    public static GroupKey FromGroupName(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        return new(UniqueId.Hash("mosaik.net/hosting/group/1"u8).Derive(name)) { IsSecret = false, GroupName = name };
    }

    /// <summary>Creates a non-secret key, which identifies a group but does not restrict access to it.</summary>
    internal static GroupKey FromName(UniqueId name) => new(name) { IsSecret = false };

    /// <summary>Derives a key from a name and its optional <see cref="ReplicationOptions.Secret"/>.</summary>
    internal static GroupKey FromName(UniqueId name, UniqueId? secret) => secret is { } id ? new(name.Derive(id)) : FromName(name);

    /// <summary>Creates a key from 32 bytes.</summary>
    /// <param name="secret">The bytes.</param>
    /// <returns>The key.</returns>
    public static GroupKey FromSecret(UniqueId secret) => new(secret);

    /// <summary>
    /// Creates a key from a string. A string of 64 hexadecimal digits is used as the key's bytes, and any other string
    /// is hashed. Leading and trailing white space is ignored.
    /// </summary>
    /// <param name="secret">The secret. Anyone in the network who guesses it can join the group.</param>
    /// <returns>The key.</returns>
    /// <exception cref="ArgumentException">The string is empty.</exception>
    /// <exception cref="FormatException">
    /// The string looks like a mistyped key or is enclosed in quotation marks. See <see cref="SettingText.Read"/>.
    /// </exception>
    public static GroupKey FromSecret(string secret)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(secret);
        return new GroupKey(UniqueId.From(SettingText.Read(secret)));
    }

    /// <summary>Parses a key in the format of <see cref="ToSecretText"/>.</summary>
    /// <param name="text">64 hexadecimal digits; white space around them is ignored.</param>
    /// <returns>The key.</returns>
    /// <exception cref="FormatException">
    /// The string is not a valid key. The message does not include the string.
    /// </exception>
    public static GroupKey Parse(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        return TryParse(text, out var key)
            ? key
            : throw new FormatException(
                $"A group key must be {2 * Length} hexadecimal digits, as returned by {nameof(ToSecretText)}. This "
                    + $"string of {text.Length} characters is not a valid key. To derive a key from a password, use "
                    + $"{nameof(FromSecret)}.");
    }

    /// <summary>Tries to parse a key in the format of <see cref="ToSecretText"/>.</summary>
    /// <param name="text">The string to parse.</param>
    /// <param name="key">The parsed key, or null if the string is invalid.</param>
    /// <returns>True if the string is a valid key.</returns>
    public static bool TryParse([NotNullWhen(true)] string? text, [NotNullWhen(true)] out GroupKey? key)
    {
        Span<byte> secret = stackalloc byte[Length];
        var digits = text.AsSpan().Trim();
        var isKey = digits.Length == 2 * Length
            && Convert.FromHexString(digits, secret, out _, out _) == OperationStatus.Done;
        key = isKey ? new GroupKey(UniqueId.FromRaw(secret)) : null;
        return isKey;
    }

    /// <summary>Creates a random key from the given source.</summary>
    /// <param name="source">The source of random bytes. Outside tests, it must be cryptographically secure.</param>
    /// <returns>The key.</returns>
    public static GroupKey Random(RandomSource source) => new(UniqueId.Random(source));

    /// <summary>Creates a random key with the operating system's secure random number generator.</summary>
    /// <returns>The key.</returns>
    public static GroupKey Generate() => Random(RandomSource.Cryptographic);

    /// <summary>
    /// Derives a key from a validator's signature (the fingerprint of its configuration), for a group that is open to all nodes that the
    /// validator accepts. Anyone who knows the validator's configuration can derive this key, so also set
    /// <see cref="ReplicationOptions.Tickets"/>.
    /// </summary>
    /// <param name="validator">The validator.</param>
    /// <returns>The key.</returns>
    public static GroupKey FromValidator(ITicketValidator validator)
    {
        ArgumentNullException.ThrowIfNull(validator);
        return new GroupKey(validator.Signature);
    }

    /// <summary>
    /// Returns the full key as a string that <see cref="Parse"/> accepts, for a configuration or secret store. Keep it
    /// secret: it is all that a node needs to join the group.
    /// </summary>
    /// <returns>64 hexadecimal digits.</returns>
    public string ToSecretText() => Convert.ToHexStringLower(_secret.AsSpan());

    /// <summary>Copies the 32 bytes of the key to a buffer.</summary>
    /// <param name="destination">A buffer of at least <see cref="Length"/> bytes.</param>
    public void CopyTo(Span<byte> destination) => _secret.CopyTo(destination);

    /// <inheritdoc/>
    public bool Equals(GroupKey? other) =>
        other is not null && CryptographicOperations.FixedTimeEquals(_secret.AsSpan(), other._secret.AsSpan());

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as GroupKey);

    /// <inheritdoc/>
    public override int GetHashCode() => _secret.Hashed().GetHashCode();

    /// <summary>Returns a redacted form of the key that shows only its first and last byte.</summary>
    /// <returns>For example <c>c5****50</c>.</returns>
    public override string ToString()
    {
        var bytes = _secret.AsSpan();
        return $"{bytes[0]:x2}****{bytes[^1]:x2}";
    }
}
