using System.Net;
using CsCheck;
using Mosaik.Relay.Protocol;

namespace Mosaik.Relay.Tests;

public sealed class StunBindingTests
{
    private static readonly byte[] Transaction = Convert.FromHexString("b7e7a701bc34d686fa87dfae");

    /// <summary>The sample responses of RFC 5769, which have other attributes around the address.</summary>
    [Theory]
    [InlineData(
        "0101003c2112a442b7e7a701bc34d686fa87dfae8022000b7465737420766563746f7220002000080001a147e112a64300080014"
        + "2b91f599fd9e90c38c7489f92af9ba53f06be7d780280004c07d4c96",
        "192.0.2.1:32853")]
    [InlineData(
        "010100482112a442b7e7a701bc34d686fa87dfae8022000b7465737420766563746f7220002000140002a1470113a9faa5d3f179bc25f4b5bed2b9d9"
        + "00080014a382954e4be67bf11784c97c8292c275bfe3ed4180280004c8fb0b4c",
        "[2001:db8:1234:5678:11:2233:4455:6677]:32853")]
    public void Published_responses_are_read(string hex, string address)
    {
        var response = Convert.FromHexString(hex);
        Assert.True(StunBinding.TryReadResponse(response, Transaction, out var found));
        Assert.Equal(IPEndPoint.Parse(address), found);
        Assert.False(StunBinding.TryReadResponse(response, new byte[12], out _)); // the answer to another request
        Assert.False(StunBinding.TryReadRequest(response, out _));
    }

    [Theory, InlineData("1.2.3.4:5", "1.2.3.4:5"), InlineData("[::ffff:1.2.3.4]:65535", "1.2.3.4:65535"), InlineData("[fd00::1]:443", "[fd00::1]:443")]
    public void A_request_is_answered(string source, string seen)
    {
        var request = new byte[StunBinding.RequestLength];
        StunBinding.WriteRequest(request, Transaction);
        Assert.Equal("000100002112a442b7e7a701bc34d686fa87dfae", Convert.ToHexStringLower(request));
        Assert.True(StunBinding.TryReadRequest(request, out var transaction));
        var response = new byte[StunBinding.MaxResponseLength];
        var length = StunBinding.WriteResponse(response, transaction, IPEndPoint.Parse(source));
        Assert.True(StunBinding.TryReadResponse(response.AsSpan(0, length), Transaction, out var found));
        Assert.Equal(IPEndPoint.Parse(seen), found);
    }

    /// <summary>
    /// The first request has the unsupported CHANGE-REQUEST of RFC 5780. The second has USERNAME and SOFTWARE, which are ignored.
    /// </summary>
    [Theory]
    [InlineData("000100082112a442b7e7a701bc34d686fa87dfae0003000400000006", "0111002421")]
    [InlineData("000100102112a442b7e7a701bc34d686fa87dfae00060002616200008022000178000000", "0101000c21")]
    public void Unknown_comprehension_required_attributes_cause_error_420(string request, string expectedPrefix)
    {
        var response = new byte[StunBinding.MaxResponseLength];
        var length = StunBinding.HandleRequest(response, Convert.FromHexString(request), IPEndPoint.Parse("1.2.3.4:5"));
        Assert.StartsWith(expectedPrefix, Convert.ToHexStringLower(response), StringComparison.Ordinal);
        Assert.True(StunBinding.IsMessage(response.AsSpan(0, length)));
        if (expectedPrefix[1] == '1' && expectedPrefix[2] == '1')
            Assert.Contains("0009001800000414", Convert.ToHexStringLower(response), StringComparison.Ordinal); // 420
    }

    [Fact]
    public void Quic_packets_are_not_mistaken_for_stun()
    {
        var message = new byte[StunBinding.RequestLength];
        StunBinding.WriteRequest(message, Transaction);
        Assert.True(StunBinding.IsMessage(message));
        message[0] = 0x40; // a short header
        Assert.False(StunBinding.IsMessage(message));
        message[0] = 0xc0; // a long one
        Assert.False(StunBinding.IsMessage(message));
        Assert.False(StunBinding.IsMessage(message.AsSpan(0, 19)));
    }

    [Fact]
    public void Mutated_messages_are_handled_safely()
    {
        var response = new byte[StunBinding.MaxResponseLength];
        StunBinding.WriteResponse(response, Transaction, IPEndPoint.Parse("[fd00::1]:443"));
        Gen.Select(Gen.Select(Gen.Int[0, 43], Gen.Byte).Array[0, 4], Gen.Int[0, 44]).ForAll(
            (changes, length) =>
            {
                byte[] message = [.. response];
                foreach (var (at, value) in changes)
                    message[at] = value;
                var cut = message.AsSpan(0, length);
                if (length >= 4 && changes.Length % 2 == 0)
                    cut[3] = (byte)(length - 20);
                if (StunBinding.TryReadResponse(cut, Transaction, out var address))
                    Assert.InRange(address.Port, 0, 65535);
                StunBinding.TryReadRequest(cut, out _);
            },
            iterations: 100_000);
    }
}
