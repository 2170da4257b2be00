using System.Buffers.Text;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Microsoft.Extensions.Time.Testing;
using Microsoft.IdentityModel.Tokens;
using Mosaik.Networking;
using Mosaik.Tests.Networking;
using Mosaik.Tickets;
using static Mosaik.Tests.Tickets.Tokens;

namespace Mosaik.Tests.Tickets;

/// <summary>Tests fetching signing keys from a fake identity provider on loopback.</summary>
public sealed class IdentityProviderTests
{
    [Fact]
    public async Task Keys_follow_the_provider_and_outlast_its_failures()
    {
        using var rsa = RSA.Create(2048);
        using var ecdsa = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var (modulus, point) = (rsa.ExportParameters(false).Modulus, ecdsa.ExportParameters(false).Q);
        var oldKey = $"{{'kty':'RSA','kid':'old','use':'sig','e':'AQAB','n':'{Base64Url.EncodeToString(modulus)}'}}";
        var newKey = $"{{'kty':'EC','kid':'new','crv':'P-256','x':'{Base64Url.EncodeToString(point.X)}','y':'{Base64Url.EncodeToString(point.Y)}'}}";
        var useless = $"{{'kty':'oct','alg':'HS256','k':'{Base64Url.EncodeToString(Secret)}'}},{{'kty':'EC','crv':'P-256','x':'?'}},7,{oldKey.Replace("'sig'", "'enc'")}";
        await using var server = new Server { Keys = $"{useless},{oldKey}" };
        var (clock, log) = (new FakeTimeProvider(), new ListLogger());
        await using var provider = await IdentityProvider.ConnectAsync(
            server.Issuer, new() { TimeProvider = clock, LoggerFactory = log, HttpClient = server.Client, RefreshInterval = TimeSpan.FromDays(1000) });
        var validator = new JwtValidator(provider);
        var signature = validator.Signature;
        var (oldToken, newToken) = (Issue(new RsaSecurityKey(rsa) { KeyId = "old" }, "RS256"), Issue(new ECDsaSecurityKey(ecdsa) { KeyId = "new" }, "ES256"));
        Assert.Equal("RS256", Assert.Single(provider.Keys).Algorithm);
        Assert.Null(validator.RejectionReason(oldToken));

        // Tokens with an unknown key do not trigger a refresh before the minimum interval.
        server.Status = 503;
        for (var i = 0; i < 20; i++)
            Assert.NotNull(validator.RejectionReason(newToken));
        Assert.Equal(2, server.Requests);
        await UntilAsync(() => log.Lines.Count > 0);
        Assert.Null(validator.RejectionReason(oldToken));

        (server.Keys, server.Status) = (useless, 200);
        await UntilAsync(() =>
        {
            lock (log.Lines)
                return log.Lines.Any(static line => line.ToString().Contains("supported public signing key", StringComparison.Ordinal));
        });
        Assert.Null(validator.RejectionReason(oldToken));

        server.Keys = newKey;
        await UntilAsync(() => provider.Keys[0].Algorithm == "ES256");
        Assert.Null(validator.RejectionReason(newToken));
        Assert.NotNull(validator.RejectionReason(oldToken));
        Assert.Equal(signature, validator.Signature);

        string Issue(SecurityKey key, string algorithm) => new JwtIssuer(JwtKey.From(key, algorithm)) { Issuer = provider.Issuer }.IssueToken(Node.Id);

        async Task UntilAsync(Func<bool> isDone)
        {
            using var timeout = new CancellationTokenSource(BusyMachine.Timeout);
            while (!isDone())
            {
                clock.Advance(TimeSpan.FromSeconds(30));
                await Task.Delay(5, timeout.Token);
            }
        }
    }

    [Theory]
    [InlineData("{'issuer':'SELF','jwks_uri':'SELF/keys'}", 200, "does not publish a supported public signing key")]
    [InlineData("{'issuer':'SELF/other','jwks_uri':'SELF/keys'}", 200, "belongs to a different issuer")]
    [InlineData("{'issuer':'SELF','jwks_uri':'file:///keys'}", 200, "does not specify a jwks_uri")]
    [InlineData("<html>", 200, "did not return a JSON object")]
    [InlineData("LARGE", 200, "cannot be read")]
    [InlineData("{}", 404, "status 404")]
    public async Task An_unusable_provider_is_rejected_with_the_reason(string page, int status, string reason)
    {
        await using var server = new Server { Page = page.Replace("LARGE", new string(' ', 2_000_000)), Status = status };
        var error = await Assert.ThrowsAsync<IdentityProviderException>(() => IdentityProvider.ConnectAsync(server.Issuer, new() { HttpClient = server.Client }));
        Assert.Contains(reason, error.Message);
    }

    [Fact]
    public async Task Relative_and_insecure_addresses_are_rejected()
    {
        foreach (var address in new[] { new Uri("file:///keys"), new Uri("realm", UriKind.Relative) })
            await Assert.ThrowsAsync<MosaikConfigurationException>(() => IdentityProvider.ConnectAsync(address));
        Assert.False(Mosaik.Tickets.Driver.KeyFetcher.IsSafe(new Uri("http://login.example.org")));
    }

    private sealed class Server : IAsyncDisposable
    {
        private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
        private readonly CancellationTokenSource _stop = new();
        private readonly Task _loop;
        private int _requests;

        public Server()
        {
            _listener.Start();
            Issuer = new Uri($"http://{_listener.LocalEndpoint}/realm");
            _loop = ServeAsync();
        }

        public Uri Issuer { get; }

        /// <summary>A client that ignores the machine's proxy settings.</summary>
        public HttpClient Client { get; } = new(new SocketsHttpHandler { UseProxy = false });

        public string Page { get; init; } = "{'issuer':'SELF','jwks_uri':'SELF/keys'}";

        public string Keys { get; set; } = "";

        public int Status { get; set; } = 200;

        public int Requests => Volatile.Read(ref _requests);

        public async ValueTask DisposeAsync()
        {
            await _stop.CancelAsync();
            Client.Dispose();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _loop);
            _listener.Dispose();
            _stop.Dispose();
        }

        private async Task ServeAsync()
        {
            while (true)
            {
                using var client = await _listener.AcceptTcpClientAsync(_stop.Token);
                try
                {
                    await AnswerAsync(client.GetStream());
                }
                catch (IOException)
                {
                    // The client closed the connection early.
                }
            }
        }

        private async Task AnswerAsync(NetworkStream stream)
        {
            using var reader = new StreamReader(stream);
            var isForKeys = (await reader.ReadLineAsync(_stop.Token))?.Contains("/realm/keys") == true;
            while (await reader.ReadLineAsync(_stop.Token) is { Length: > 0 })
                continue;
            Interlocked.Increment(ref _requests);
            var status = Status;
            var body = (isForKeys ? $"{{'keys':[{Keys}]}}" : Page).Replace('\'', '"').Replace("SELF", Issuer.ToString());
            var answer = FormattableString.Invariant($"HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Length: {body.Length}\r\n\r\n{body}");
            await stream.WriteAsync(Encoding.ASCII.GetBytes(answer), _stop.Token);
        }
    }
}
