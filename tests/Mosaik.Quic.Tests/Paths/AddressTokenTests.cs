using System.Net;
using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Tests.Paths;

public sealed class AddressTokenTests
{
    private static readonly TimeSpan T0 = TimeSpan.FromSeconds(50);
    private static readonly IPAddress Client = IPAddress.Parse("192.0.2.1");
    private static readonly byte[] Key = new byte[32];

    [Fact]
    public void A_token_is_valid_for_one_address_one_key_and_one_day()
    {
        var token = AddressToken.Create(Key, T0, Client, 77);
        Assert.True(AddressToken.IsValid(Key, T0 + AddressToken.Lifetime - TimeSpan.FromTicks(1), Client, token, out var number));
        Assert.Equal(77ul, number);
        Assert.False(AddressToken.IsValid(Key, T0 + AddressToken.Lifetime, Client, token, out _));
        Assert.False(AddressToken.IsValid(Key, T0, IPAddress.Parse("192.0.2.2"), token, out _));
        Assert.False(AddressToken.IsValid(Key, T0, IPAddress.Parse("2001:db8::1"), token, out _));
        Assert.False(AddressToken.IsValid([.. Key[1..], 1], T0, Client, token, out _));
        Assert.False(AddressToken.IsValid(Key, T0, Client, token.AsSpan(1), out _));
        for (var i = 0; i < token.Length; i++)
        {
            byte[] changed = [.. token];
            changed[i] ^= 1;
            Assert.False(AddressToken.IsValid(Key, T0, Client, changed, out _));
        }
    }

    [Fact]
    public void An_address_token_is_not_accepted_as_a_Retry_token() => Assert.Equal(
        RetryTokenStatus.Unknown,
        RetryToken.Validate(Key, T0, new IPEndPoint(Client, 1), new(new byte[8]), AddressToken.Create(Key, T0, Client, 1), out _));
}
