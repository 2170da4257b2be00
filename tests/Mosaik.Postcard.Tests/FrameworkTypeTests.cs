using System.Globalization;
using System.Numerics;
using System.Text;

namespace Mosaik.Postcard.Tests;

/// <summary>A .NET type with a common Rust counterpart is encoded exactly as that Rust crate encodes it.</summary>
public sealed class FrameworkTypeTests
{
    private static readonly PostcardSerializer Serializer = PostcardSerializer.Default;

    [Fact]
    public void Guids_are_16_bytes_in_the_order_of_their_text() => RoundTrip(
        new Guid("00112233-4455-6677-8899-aabbccddeeff"), "10" + "00112233445566778899aabbccddeeff");

    [Theory]
    [InlineData("0")]
    [InlineData("-1.50")]
    [InlineData("79228162514264337593543950335")]
    [InlineData("-0.0000000000000000000000000001")]
    [InlineData("-7.9228162514264337593543950335")]
    public void Decimals_are_their_text_with_all_its_digits(string text)
    {
        var value = decimal.Parse(text, CultureInfo.InvariantCulture);
        RoundTripText(value, text);
        Assert.Equal(text, Serializer.Decode<decimal>(Serializer.Encode(value)).ToString(CultureInfo.InvariantCulture));
    }

    [Fact]
    public void Dates_and_times_are_strings_in_chrono_format()
    {
        RoundTripText(new DateOnly(2024, 2, 29), "2024-02-29");
        RoundTripText(DateOnly.MinValue, "0001-01-01");
        RoundTripText(new TimeOnly(23, 5, 9), "23:05:09");
        RoundTripText(new TimeOnly(23, 5, 9, 120), "23:05:09.120");
        RoundTripText(new TimeOnly(1, 2, 3).Add(TimeSpan.FromMicroseconds(7)), "01:02:03.000007");
        RoundTripText(TimeOnly.MaxValue, "23:59:59.999999900");
        Assert.Equal(TimeOnly.MaxValue, Serializer.Decode<TimeOnly>(Serializer.Encode("23:59:60.5")));
    }

    [Theory]
    [InlineData("https://example.org/a%20b?c=1#d", UriKind.Absolute)]
    [InlineData("/only/a/path", UriKind.Relative)]
    [InlineData("page.html?x=1", UriKind.Relative)]
    public void Uris_are_their_text(string text, UriKind kind)
    {
        RoundTripText(new Uri(text, kind), text);
        Assert.Equal(kind == UriKind.Absolute, Serializer.Decode<Uri>(Serializer.Encode(text)).IsAbsoluteUri);
    }

    [Fact]
    public void Versions_are_their_text()
    {
        RoundTripText(new Version(1, 2, 3), "1.2.3");
        RoundTripText(new Version(1, 2), "1.2");
        RoundTripText(new Version(1, 2, 3, 4), "1.2.3.4");
    }

    [Theory]
    [InlineData("0", "0000")]
    [InlineData("1", "010101")]
    [InlineData("-1", "ff0101")]
    [InlineData("4294967296", "01020001")]
    [InlineData("-300", "ff01ac02")]
    [InlineData("18446744073709551615", "0102ffffffff0fffffffff0f")]
    public void Big_integers_are_a_sign_and_32_bit_digits(string text, string bytes) =>
        RoundTrip(BigInteger.Parse(text, CultureInfo.InvariantCulture), bytes);

    [Fact]
    public void Random_big_integers_round_trip()
    {
        var random = new Random(7);
        for (var i = 0; i < 500; i++)
        {
            var bytes = new byte[random.Next(1, 60)];
            random.NextBytes(bytes);
            var value = new BigInteger(bytes);
            Assert.Equal(value, Serializer.Decode<BigInteger>(Serializer.Encode(value)));
        }
    }

    [Theory]
    [InlineData(typeof(Guid), "0f00112233445566778899aabbccddee")]
    [InlineData(typeof(decimal), "03312c35")]
    [InlineData(typeof(DateOnly), "0a323032332d30322d3239")]
    [InlineData(typeof(TimeOnly), "0832343a30303a3030")]
    [InlineData(typeof(TimeOnly), "0931323a30303a30305a")]
    [InlineData(typeof(Version), "0131")]
    [InlineData(typeof(BigInteger), "020101")]
    public void Invalid_values_are_rejected(Type type, string hex) =>
        Assert.True((bool)GetType().GetMethod(nameof(IsRefused))!.MakeGenericMethod(type).Invoke(null, [hex])!);

    public static bool IsRefused<T>(string hex) =>
        Serializer.TryDecode<T>(Convert.FromHexString(hex), out _).Error == PostcardError.InvalidValue;

    [Fact]
    public void Timestamps_are_decoded_from_every_Rust_format()
    {
        var moment = new DateTimeOffset(2025, 10, 9, 8, 53, 20, TimeSpan.Zero).AddMilliseconds(250);
        Assert.Equal(moment, Serializer.Decode<DateTimeOffset>(Serializer.Encode("2025-10-09T08:53:20.250")));
        Assert.Equal(moment.UtcDateTime, Serializer.Decode<DateTime>(Serializer.Encode("2025-10-09T08:53:20.250")));

        var systemTime = Serializer.Encode(((ulong)moment.ToUnixTimeSeconds(), 250_000_000u));
        Assert.Equal(moment, Serializer.Decode<DateTimeOffset>(systemTime));
        Assert.Equal([moment, moment], Serializer.Decode<DateTimeOffset[]>([2, .. systemTime, .. systemTime]));
        Assert.Equal(
            PostcardError.InvalidValue,
            Serializer.TryDecode<DateTimeOffset>(Convert.FromHexString("ffffffffffffffffff0100"), out _).Error);
    }

    [Fact]
    public void A_default_DateTime_round_trips() => RoundTripText(default(DateTime), "0001-01-01T00:00:00Z");

    private static void RoundTripText<T>(T value, string text) =>
        RoundTrip(value, Convert.ToHexStringLower([(byte)text.Length, .. Encoding.ASCII.GetBytes(text)]));

    private static void RoundTrip<T>(T value, string hex)
    {
        Assert.Equal(hex, Convert.ToHexStringLower(Serializer.Encode(value)));
        Assert.Equal(value, Serializer.Decode<T>(Convert.FromHexString(hex), PostcardForm.Canonical));
    }
}
