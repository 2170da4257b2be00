using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using Mosaik.Discovery;
using Mosaik.Groups.Driver;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Groups;

/// <summary>
/// The secret that makes a node a member of a group: 32 bytes that all members hold.
/// </summary>
/// <remarks>
/// It never travels: members prove to each other that they hold it. Together with the configuration it also determines
/// the <see cref="GroupId"/>. Equality takes the same time whatever the bytes are; the text form hides all but two
/// bytes.
/// </remarks>
[PostcardConverter(typeof(GroupKeyPostcardConverter))]
public sealed class GroupKey : IEquatable<GroupKey>
{
    /// <summary>Bytes of a key.</summary>
    public const int Length = UniqueId.Length;

    private readonly UniqueId _secret;

    private GroupKey(UniqueId secret) => _secret = secret;

    /// <summary>The secret itself, for the proof of membership.</summary>
    internal UniqueId Secret => _secret;

    /// <summary>A key of 32 given bytes.</summary>
    /// <param name="secret">The bytes.</param>
    /// <returns>The key.</returns>
    public static GroupKey FromSecret(UniqueId secret) => new(secret);

    /// <summary>
    /// A key from text: 64 hexadecimal digits are the bytes, anything else is hashed (the from-string rule). White space around the
    /// text is no part of it.
    /// </summary>
    /// <param name="secret">The text; as hard to guess as the group is to be kept from others.</param>
    /// <returns>The key.</returns>
    /// <exception cref="ArgumentException">The text is empty.</exception>
    /// <exception cref="FormatException">The text is nearly a key, or stands in quotation marks: see
    /// <see cref="SettingText.Read"/>.</exception>
    public static GroupKey FromSecret(string secret)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(secret);
        return new GroupKey(UniqueId.From(SettingText.Read(secret)));
    }

    /// <summary>Reads what <see cref="ToSecretText"/> wrote.</summary>
    /// <param name="text">64 hexadecimal digits; white space around them is ignored.</param>
    /// <returns>The key.</returns>
    /// <exception cref="FormatException">It is something else. The message does not show the text.</exception>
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

    /// <summary>Reads what <see cref="ToSecretText"/> wrote.</summary>
    /// <param name="text">The text.</param>
    /// <param name="key">The key.</param>
    /// <returns>Whether it is one.</returns>
    public static bool TryParse([NotNullWhen(true)] string? text, [NotNullWhen(true)] out GroupKey? key)
    {
        Span<byte> secret = stackalloc byte[Length];
        var digits = text.AsSpan().Trim();
        var isKey = digits.Length == 2 * Length
            && Convert.FromHexString(digits, secret, out _, out _) == OperationStatus.Done;
        key = isKey ? new GroupKey(UniqueId.FromRaw(secret)) : null;
        return isKey;
    }

    /// <summary>A new random key.</summary>
    /// <param name="source">Where the bytes come from; must be cryptographic outside of tests.</param>
    /// <returns>The key.</returns>
    public static GroupKey Random(RandomSource source) => new(UniqueId.Random(source));

    /// <summary>A new random key, from the generator of the operating system.</summary>
    /// <returns>The key.</returns>
    public static GroupKey Generate() => Random(RandomSource.Cryptographic);

    /// <summary>
    /// The key of a group that is open to all nodes that the validator accepts: its signature. As public as the validator's
    /// configuration is; combine it with <see cref="GroupOptions.Tickets"/>.
    /// </summary>
    /// <param name="validator">The validator.</param>
    /// <returns>The key.</returns>
    public static GroupKey FromValidator(ITicketValidator validator)
    {
        ArgumentNullException.ThrowIfNull(validator);
        return new GroupKey(validator.Signature);
    }

    /// <summary>
    /// The whole secret as text, for a configuration or a secret store, and for <see cref="Parse"/>. It must stay
    /// secret: it is all that a node needs to join.
    /// </summary>
    /// <returns>64 hexadecimal digits.</returns>
    public string ToSecretText() => Convert.ToHexStringLower(_secret.AsSpan());

    /// <summary>Writes the 32 bytes of the secret.</summary>
    /// <param name="destination">At least <see cref="Length"/> bytes.</param>
    public void CopyTo(Span<byte> destination) => _secret.CopyTo(destination);

    /// <inheritdoc/>
    public bool Equals(GroupKey? other) =>
        other is not null && CryptographicOperations.FixedTimeEquals(_secret.AsSpan(), other._secret.AsSpan());

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as GroupKey);

    /// <inheritdoc/>
    public override int GetHashCode() => _secret.Hashed().GetHashCode();

    /// <summary>The first and the last byte.</summary>
    /// <returns>For example <c>c5****50</c>.</returns>
    public override string ToString()
    {
        var bytes = _secret.AsSpan();
        return $"{bytes[0]:x2}****{bytes[^1]:x2}";
    }
}
