using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;

namespace Mosaik.EndToEnd.Tests;

/// <summary><c>mosaik relay</c> from an operator's point of view.</summary>
public sealed class RelayCommandTests
{
    [Theory]
    [InlineData("relay --key k.pem", "--certificate")]
    [InlineData("relay --no-stun --stun-port 3479", "cannot be used together")]
    [InlineData("relay --stun-port 99999", "65535")]
    [InlineData("relay --allow somebody", "somebody")]
    [InlineData("relay --listen 443", "0.0.0.0:443")]
    [InlineData("relay --max-rate 100", "65536")]
    [InlineData("relay --no-refusal", "--no-refusal")]
    [InlineData("relay --no-quic-address --quic-address-port 7843", "cannot be used together")]
    [InlineData("relay --refusal-port 7844", "--refusal-port")]
    [InlineData("relay --token 'abc'", "quotation marks")]
    [InlineData("relay -q -v", "-q and -v")]
    public async Task Usage_errors_exit_2_with_one_helpful_line(string arguments, string mentions)
    {
        var tool = await ToolCall.RunAsync(arguments.Split(' '));
        Assert.Equal(2, tool.ExitCode);
        Assert.DoesNotContain('\n', tool.Errors);
        Assert.Contains(mentions, tool.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("utf-16"), InlineData("indented"), InlineData("one line")]
    public async Task The_relay_url_uses_the_host_name_of_the_certificate(string form)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var certificate = new CertificateRequest("CN=relay.example.org", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(90));
        var pem = $"{certificate.ExportCertificatePem()}\n{key.ExportPkcs8PrivateKeyPem()}\n";
        var file = Path.GetTempFileName();
        try
        {
            var text = form switch { "indented" => "  " + pem.ReplaceLineEndings("\n  "), "one line" => pem.ReplaceLineEndings(" "), _ => pem };
            await File.WriteAllTextAsync(file, text, form == "utf-16" ? Encoding.Unicode : Encoding.ASCII);
            var relay = await ToolCall.RunAsync(
                [], ["relay", "--listen", "127.0.0.1:0", "--no-stun", "--no-quic-address", "--certificate", file], isInterrupted: true);
            Assert.Equal(0, relay.ExitCode);
            Assert.StartsWith("https://relay.example.org:", relay.Errors, StringComparison.Ordinal);
        }
        finally
        {
            File.Delete(file);
        }
    }

    [Fact, Slow]
    public async Task The_port_for_address_discovery_can_be_set()
    {
        using var taken = FreePorts.Silent();
        var port = $"{taken.LocalEndPoint}".Split(':')[^1];
        await using var relay = ToolProcess.Mosaik("relay", "--listen", "127.0.0.1:0", "--no-stun", "-v", "--quic-address-port", port);
        await relay.ErrorsContainAsync(port); // the relay logs that the port is in use
    }

    [Fact, Slow]
    public async Task A_relay_prints_its_address_and_shuts_down_gracefully()
    {
        await using var relay = ToolProcess.Mosaik(
            new Dictionary<string, string> { ["MOSAIK_RELAY_TOKEN"] = "secret" }, "relay", "--listen", "127.0.0.1:0", "--no-stun");
        await relay.ErrorsContainAsync("Open to: nodes with the token");
        var url = new Uri(relay.Errors.Split('\n').Single(static l => l.StartsWith("http://127.0.0.1:", StringComparison.Ordinal)));
        using var client = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var health = JsonDocument.Parse(await client.GetStringAsync(new Uri(url, "healthz")));
        Assert.Equal("ok", health.RootElement.GetProperty("status").GetString());

        await using var second = ToolProcess.Mosaik("relay", "--no-stun", "--listen", url.Authority);
        Assert.Equal(1, await second.ExitAsync());
        Assert.Equal($"mosaik relay: The relay cannot listen on {url.Authority} (TCP). Another program is using the port. Stop that program, or choose another port.", second.Errors);

        relay.Interrupt();
        Assert.Equal(0, await relay.ExitAsync());
        Assert.DoesNotContain("secret", relay.Errors, StringComparison.Ordinal);
    }
}
