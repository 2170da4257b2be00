using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Tests.Primitives;

/// <summary>Stray characters from configuration, environment variables or files must not change an identity or a network id.</summary>
public sealed class SettingTextTests
{
    private const string Key = "00112233445566778899aabbccddeeff00112233445566778899AABBCCDDEEFF";

    [Theory]
    [InlineData("\n")]
    [InlineData("\r\n")]
    [InlineData(" ")]
    [InlineData("\t")]
    [InlineData("\uFEFF")]
    [InlineData("\u200B")]
    [InlineData("\u00A0")]
    [InlineData("\0")]
    public void Surrounding_white_space_and_invisible_characters_are_trimmed(string stray)
    {
        foreach (var text in new[] { Key, "correct horse", "a", "Büro", "\"quoted\" word" })
        {
            Assert.Equal(text, SettingText.Read(text + stray));
            Assert.Equal(text, SettingText.Read(stray + text));
            Assert.Equal(SecretKey.FromText(text), SecretKey.FromText(stray + text + stray));
            Assert.Equal(GroupKey.FromSecret(text), GroupKey.FromSecret(text + stray));
        }
    }

    [Theory]
    [InlineData("\"shop\"", "quotation marks")]
    [InlineData("'shop' ", "quotation marks")]
    [InlineData("“shop”", "quotation marks")]
    [InlineData("\"" + Key + "\"", "quotation marks")]
    [InlineData("0x" + Key, "64 digits")]
    [InlineData("0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcde", "63 digits")]
    [InlineData("0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef0", "65 digits")]
    [InlineData("0123456789abcdef 0123456789abcdef 0123456789abcdef 0123456789abcdef", "64 digits")]
    [InlineData("0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef\"", "64 digits")]
    [InlineData(" \r\n", "empty")]
    public void A_likely_mistake_is_rejected_with_the_reason(string text, string reason)
    {
        var refused = Assert.Throws<FormatException>(() => SettingText.Read(text));
        Assert.Contains(reason, refused.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("0123", refused.Message, StringComparison.Ordinal); // it may be a secret
        Assert.DoesNotContain("shop", refused.Message, StringComparison.Ordinal);
        Assert.ThrowsAny<SystemException>(() => SecretKey.FromText(text));
        Assert.ThrowsAny<SystemException>(() => GroupKey.FromSecret(text));
    }

    [Theory]
    [InlineData("0xCAFE")]
    [InlineData("it's")]
    [InlineData("'")]
    [InlineData("rock 'n' roll")]
    [InlineData("deadbeef")]
    [InlineData("  inner  white  space")]
    public void Other_strings_are_only_trimmed(string text) => Assert.Equal(text.Trim(), SettingText.Read(text));

    [Fact]
    public void The_text_of_a_secret_key_gives_the_key()
    {
        var key = SecretKey.Generate();
        Assert.Equal(64, key.ToSecretText().Length);
        Assert.Equal(key, SecretKey.FromText(key.ToSecretText()));
        Assert.Equal(key, SecretKey.Parse(key.ToSecretText() + "\n"));
    }

    [Fact]
    public void Random_network_ids_differ() => Assert.NotEqual(NetworkId.Random(), NetworkId.Random());
}
