using System.Diagnostics.Metrics;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Time.Testing;
using Mosaik.Quic;
using Mosaik.Relay.Driver;
using Mosaik.Relay.Protocol;

namespace Mosaik.Relay.Tests;

/// <summary>Nodes and relays on real sockets, all on loopback.</summary>
public sealed class RelayServerTests
{
    private const ulong NoCommonProtocol = 0x100 + 120; // the TLS alert no_application_protocol

    private static readonly LongTimeoutClock ProbeClock = new();

    /// <summary>Options with a frozen clock, so that nothing times out on a busy machine.</summary>
    internal static RelayServerOptions Options => new()
    {
        Listen = [new(IPAddress.Loopback, 0)],
        AddressPort = null,
        QuicAddressPort = null,
        TimeProvider = new FakeTimeProvider(),
    };

    [Fact]
    public async Task Datagrams_reach_the_other_node_as_they_were_sent()
    {
        await using var relay = await RelayServer.StartAsync(Options);
        await using var one = await new Node(1, UrlOf(relay)).ConnectedAsync();
        await using var other = await new Node(2, UrlOf(relay)).ConnectedAsync();
        Assert.Equal(2, relay.ConnectedNodes);
        Assert.True(one.Client.TrySend(other.Id, Ecn.Ect0, 0, "one"u8));
        Assert.True(one.Client.TrySend(other.Id, Ecn.Ce, 4, "manymanyman"u8));
        Assert.True(other.Client.TrySend(one.Id, Ecn.NotEct, 0, new byte[RelayFrame.MaxDatagramBytes]));
        Assert.Equal((one.Name, Ecn.Ect0, 0, "one"), await NextAsync(other));
        Assert.Equal((one.Name, Ecn.Ce, 4, "manymanyman"), await NextAsync(other));
        Assert.Equal(RelayFrame.MaxDatagramBytes, (await one.Inbox.NextAsync()).Bytes.Length);
    }

    [Fact]
    public async Task Large_batches_are_sent_in_whole_datagrams()
    {
        await using var relay = await RelayServer.StartAsync(Options);
        await using var node = await new Node(1, UrlOf(relay)).ConnectedAsync();
        var batch = RandomNumberGenerator.GetBytes((100 * 1200) + 7);
        Assert.True(node.Client.TrySend(node.Id, Ecn.NotEct, 1200, batch)); // to itself
        List<byte> received = [];
        while (received.Count < batch.Length)
        {
            Assert.Equal(0, received.Count % 1200);
            received.AddRange((await node.Inbox.NextAsync()).Bytes);
        }

        Assert.Equal(batch, received);
        Assert.False(node.Client.TrySend(node.Id, Ecn.NotEct, 0, batch)); // too long for a single datagram
        Assert.False(node.Client.TrySend(node.Id, Ecn.NotEct, 0, []));
    }

    [Fact]
    public async Task Nodes_reconnect_to_a_restarted_relay()
    {
        var relay = await RelayServer.StartAsync(Options);
        var url = UrlOf(relay);
        await using var one = await new Node(1, url, Node.WithRealClock).ConnectedAsync();
        await using var other = await new Node(2, url, Node.WithRealClock).ConnectedAsync();
        await relay.DisposeAsync();
        await one.Inbox.UntilAsync<RelayClientState.Connecting>(one.Client);
        await other.Inbox.UntilAsync<RelayClientState.Connecting>(other.Client);
        await using var next = await RelayServer.StartAsync(Options with { Listen = relay.EndPoints });
        await one.ConnectedAsync();
        await other.ConnectedAsync();
        Assert.Equal(2, next.ConnectedNodes);
    }

    [Fact]
    public async Task Queued_datagrams_are_sent_before_a_node_disconnects()
    {
        await using var relay = await RelayServer.StartAsync(Options);
        await using var other = await new Node(2, UrlOf(relay)).ConnectedAsync();
        await using (var one = await new Node(1, UrlOf(relay)).ConnectedAsync())
        {
            for (var i = 0; i < 100; i++)
                Assert.True(one.Client.TrySend(other.Id, Ecn.NotEct, 0, new byte[1200]));
        }

        for (var i = 0; i < 100; i++)
            Assert.Equal(1200, (await other.Inbox.NextAsync()).Bytes.Length);
    }

    [Fact]
    public async Task Only_nodes_of_the_list_are_admitted()
    {
        await using var relay = await RelayServer.StartAsync(Options with { AllowedPeers = [Convert.ToHexString(Node.IdOf(1))] });
        await using var one = await new Node(1, UrlOf(relay)).ConnectedAsync();
        await using var other = new Node(2, UrlOf(relay));
        Assert.Equal("not authorized", (await other.Inbox.UntilAsync<RelayClientState.Refused>(other.Client)).Reason);
        Assert.False(other.Client.TrySend(one.Id, Ecn.NotEct, 0, "x"u8));
        Assert.Equal(1, relay.ConnectedNodes);
    }

    [Fact]
    public async Task A_token_opens_a_private_relay()
    {
        await using var relay = await RelayServer.StartAsync(Options with { AccessToken = "open sesame\n" });
        await using var one = await new Node(1, UrlOf(relay), static o => o with { AccessToken = " open sesame" }).ConnectedAsync();
        await using var other = new Node(2, UrlOf(relay));
        Assert.Contains("requires an access token", (await other.Inbox.UntilAsync<RelayClientState.Refused>(other.Client)).Reason, StringComparison.Ordinal);
        await using var third = new Node(3, UrlOf(relay), static o => o with { AccessToken = "x" });
        Assert.Contains("rejected the access token", (await third.Inbox.UntilAsync<RelayClientState.Refused>(third.Client)).Reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_relay_with_a_certificate_speaks_TLS()
    {
        using var folder = new TemporaryFolder();
        var (certificate, key) = folder.WriteCertificate("localhost");
        await using var relay = await RelayServer.StartAsync(Options with { CertificateFile = certificate, KeyFile = key });
        var url = new Uri($"https://localhost.:{relay.EndPoints[0].Port}/"); // with a trailing dot, like public relay names
        using var trusted = X509CertificateLoader.LoadCertificateFromFile(certificate);
        RemoteCertificateValidationCallback isTrusted = (_, c, _, _) => c?.GetCertHashString() == trusted.GetCertHashString();
        await using var node = await new Node(1, url, o => o with { CertificateValidation = isTrusted }).ConnectedAsync();
        Assert.True(node.Client.TrySend(node.Id, Ecn.NotEct, 0, "x"u8));
        Assert.Equal("x", (await NextAsync(node)).Item4);
        Assert.NotNull((await RelayProbe.PingAsync(url, ProbeClock, isTrusted)).Latency);
        Assert.NotNull((await RelayProbe.PingAsync(url, ProbeClock)).Failure); // the certificate is not trusted by default
    }

    [Fact]
    public async Task A_renewed_certificate_is_used_without_a_restart()
    {
        using var folder = new TemporaryFolder();
        var clock = new FakeTimeProvider();
        var (certificate, key) = folder.WriteCertificate("localhost");
        await using var relay = await RelayServer.StartAsync(Options with { CertificateFile = certificate, KeyFile = key, TimeProvider = clock });
        var url = new Uri($"https://localhost:{relay.EndPoints[0].Port}/");
        var first = await HashAsync();
        folder.WriteCertificate("localhost", DateTime.UtcNow.AddMinutes(1));
        Assert.Equal(first, await HashAsync()); // the files are not checked on every connection
        clock.Advance(TimeSpan.FromSeconds(10));
        var second = await HashAsync();
        Assert.NotEqual(first, second);
        File.WriteAllText(certificate, "half a file");
        clock.Advance(TimeSpan.FromSeconds(10));
        Assert.Equal(second, await HashAsync());

        Task<string?> HashAsync() => CertificateHashAsync(url);
    }

    [Fact]
    public async Task A_symlinked_certificate_is_reloaded()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "needs the right to make links");
        using TemporaryFolder links = new(), first = new(), second = new(); // mimics how Kubernetes mounts secrets
        first.WriteCertificate("localhost");
        second.WriteCertificate("localhost", DateTime.UtcNow.AddMinutes(1));
        string data = links.PathOf("data"), certificate = links.PathOf("certificate.pem"), key = links.PathOf("key.pem");
        Directory.CreateSymbolicLink(data, first.PathOf(""));
        File.CreateSymbolicLink(certificate, Path.Combine(data, "certificate.pem"));
        File.CreateSymbolicLink(key, Path.Combine(data, "key.pem"));
        var clock = new FakeTimeProvider();
        var options = Options with { CertificateFile = certificate, KeyFile = key, TimeProvider = clock };
        await using var relay = await RelayServer.StartAsync(options);
        var url = new Uri($"https://localhost:{relay.EndPoints[0].Port}/");
        var before = await CertificateHashAsync(url);
        Directory.Delete(data);
        Directory.CreateSymbolicLink(data, second.PathOf(""));
        clock.Advance(TimeSpan.FromSeconds(10));
        Assert.NotEqual(before, await CertificateHashAsync(url));
    }

    [Fact]
    public async Task Relayed_and_dropped_traffic_appears_in_metrics()
    {
        await using var relay = await RelayServer.StartAsync(Options);
        await using var node = await new Node(1, UrlOf(relay)).ConnectedAsync();
        Assert.True(node.Client.TrySend(new byte[32], Ecn.NotEct, 0, "nobody"u8));
        Assert.True(node.Client.TrySend(node.Id, Ecn.NotEct, 0, "12345"u8));
        await node.Inbox.NextAsync();
        var counted = new List<(string Name, string? Reason, long Value)>();
        using var listener = new MeterListener
        {
            InstrumentPublished = static (instrument, listener) =>
            {
                if (instrument.Name.StartsWith("mosaik.relay.", StringComparison.Ordinal))
                    listener.EnableMeasurementEvents(instrument);
            },
        };
        listener.SetMeasurementEventCallback<long>((i, value, tags, _) => counted.Add((i.Name, tags.ToArray().Select(static t => (string?)t.Value).FirstOrDefault(), value)));
        listener.SetMeasurementEventCallback<int>((i, value, _, _) => counted.Add((i.Name, null, value)));
        listener.Start();
        listener.RecordObservableInstruments();
        // The listener also sees the relays of other tests.
        Assert.Contains(counted, static c => c is ("mosaik.relay.nodes", null, 1));
        Assert.Contains(counted, static c => c is ("mosaik.relay.frames", null, 1));
        Assert.Contains(counted, static c => c is ("mosaik.relay.bytes", null, 5));
        Assert.Contains(counted, static c => c is ("mosaik.relay.dropped", "unknown", 1));
    }

    [Fact]
    public async Task A_probe_measures_latency_and_finds_the_address_service()
    {
        await using var relay = await RelayServer.StartAsync(Options with { AddressPort = 0 });
        var ping = await RelayProbe.PingAsync(UrlOf(relay), ProbeClock);
        Assert.True(ping.Latency > TimeSpan.Zero, ping.Failure);
        Assert.Equal(relay.AddressPort, ping.StunPort);
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        byte[] transaction = RandomNumberGenerator.GetBytes(12), request = new byte[StunBinding.RequestLength], response = new byte[100];
        StunBinding.WriteRequest(request, transaction);
        var service = new IPEndPoint(IPAddress.Loopback, ping.StunPort!.Value); // asserted above
        await socket.SendToAsync("no request"u8.ToArray(), service);
        await socket.SendToAsync(request, service);
        var length = await socket.ReceiveAsync(response).WaitAsync(BusyMachine.Timeout);
        Assert.True(StunBinding.TryReadResponse(response.AsSpan(0, length), transaction, out var seen));
        Assert.Equal(socket.LocalEndPoint, seen);
    }

    [Fact]
    public async Task A_stun_response_comes_from_the_address_that_was_contacted()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "elsewhere the machine has one address on loopback");
        await using var relay = await RelayServer.StartAsync(Options with { Listen = [new(IPAddress.Any, 0)], AddressPort = 0 });
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        await socket.ConnectAsync(new IPEndPoint(IPAddress.Parse("127.0.0.2"), relay.AddressPort!.Value)); // filters other sources
        byte[] transaction = RandomNumberGenerator.GetBytes(12), request = new byte[StunBinding.RequestLength], response = new byte[100];
        StunBinding.WriteRequest(request, transaction);
        await socket.SendAsync(request);
        var length = await socket.ReceiveAsync(response).WaitAsync(BusyMachine.Timeout);
        Assert.True(StunBinding.TryReadResponse(response.AsSpan(0, length), transaction, out _));
    }

    [Fact]
    public async Task Quic_address_discovery_is_refused_without_a_certificate()
    {
        var port = FreeUdpPort();
        await using var relay = await RelayServer.StartAsync(Options with { QuicAddressPort = port, TimeProvider = TimeProvider.System });
        await using var node = QuicEndpoint.Bind(new QuicOptions { IdentitySeed = new byte[32], BindEndPoints = [new(IPAddress.Loopback, 0)] });
        var refusal = await Assert.ThrowsAsync<QuicException>(
            async () => await node.ConnectAsync(new IPEndPoint(IPAddress.Loopback, port), Node.IdOf(1), ["/iroh-qad/0"]).AsTask().WaitAsync(BusyMachine.Timeout));
        Assert.Equal((true, NoCommonProtocol), (refusal.CloseInfo!.IsRemote, refusal.CloseInfo.Code)); // a refusal, not a timeout
    }

    [Fact]
    public async Task Quic_address_discovery_requires_a_valid_certificate_for_the_host()
    {
        using var folder = new TemporaryFolder();
        var (certificate, key) = folder.WriteCertificate("relay.example");
        using var authority = X509CertificateLoader.LoadCertificateFromFile(certificate);
        var at = new IPEndPoint(IPAddress.Loopback, FreeUdpPort());
        await using var relay = await RelayServer.StartAsync(
            Options with { QuicAddressPort = at.Port, CertificateFile = certificate, KeyFile = key, TimeProvider = TimeProvider.System });
        await using var node = QuicEndpoint.Bind(new QuicOptions { IdentitySeed = new byte[32], BindEndPoints = [new(IPAddress.Loopback, 0)] });

        Assert.Equal((node.LocalEndPoints[0], null), await AskAsync("relay.example.", TimeProvider.System, [authority]));
        Assert.Equal((null, "its certificate is not valid for other.example"), await AskAsync("other.example", TimeProvider.System, [authority]));
        Assert.Equal((null, "its certificate is not trusted: UntrustedRoot"), await AskAsync("relay.example", TimeProvider.System, []));
        var later = new FakeTimeProvider(DateTimeOffset.UtcNow.AddDays(3));
        Assert.Equal((null, "its certificate is not trusted: NotTimeValid"), await AskAsync("relay.example", later, [authority]));

        Task<(IPEndPoint?, string?)> AskAsync(string host, TimeProvider clock, X509Certificate2Collection authorities) =>
            QuicAddressClient.QueryAsync(node, at, host, clock, authorities, CancellationToken.None).AsTask().WaitAsync(BusyMachine.Timeout);
    }

    private static int FreeUdpPort()
    {
        using var probe = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        probe.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        return ((IPEndPoint)probe.LocalEndPoint!).Port; // free once the probe is disposed
    }

    [Fact]
    public async Task The_url_uses_the_certificate_name_even_from_a_utf16_file()
    {
        using var folder = new TemporaryFolder();
        var (certificate, key) = folder.WriteCertificate("relay.example");
        var text = await File.ReadAllTextAsync(certificate);
        await File.WriteAllTextAsync(certificate, text, System.Text.Encoding.Unicode); // UTF-16, as Windows tools write it
        await using var relay = await RelayServer.StartAsync(Options with { CertificateFile = certificate, KeyFile = key });
        Assert.Equal($"https://relay.example:{relay.EndPoints[0].Port}/", Assert.Single(relay.Urls).AbsoluteUri);
    }

    [Fact]
    public async Task A_certificate_that_expires_soon_logs_a_warning()
    {
        using var folder = new TemporaryFolder();
        var (certificate, key) = folder.WriteCertificate("localhost");
        using var read = X509CertificateLoader.LoadCertificateFromFile(certificate);
        var clock = new FakeTimeProvider(read.NotAfter.AddHours(-1));
        using var log = new Warnings();
        await using var relay = await RelayServer.StartAsync(
            Options with { CertificateFile = certificate, KeyFile = key, TimeProvider = clock, LoggerFactory = log });
        Assert.StartsWith("The certificate expires at ", await log.NextAsync(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(6, 2, 0), InlineData(6, 0.9, 1), InlineData(90, 15, 0), InlineData(90, 13, 1), InlineData(3650, 15, 0), InlineData(3650, 13, 1)]
    public void The_expiry_warning_starts_after_the_usual_time_of_a_renewal(int lifetimeDays, double remainingDays, int warningCount)
    {
        using var folder = new TemporaryFolder();
        var (certificate, key) = folder.WriteCertificate("localhost", lifetimeDays: lifetimeDays);
        using var read = X509CertificateLoader.LoadCertificateFromFile(certificate);
        using var log = new Warnings();
        new Driver.RelayCertificate(certificate, key, new FakeTimeProvider(read.NotAfter.AddDays(-remainingDays)), log).WarnAboutValidity();
        Assert.Equal(warningCount, log.Count);
    }

    [Fact]
    public async Task An_unreachable_relay_is_reported_without_throwing()
    {
        using var keptPort = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        keptPort.Bind(new IPEndPoint(IPAddress.Loopback, 0)); // reserves the port without listening
        var url = new Uri($"http://{keptPort.LocalEndPoint}/");
        Assert.NotNull((await RelayProbe.PingAsync(url)).Failure);
        await using var node = new Node(1, url);
        Assert.NotEmpty((await node.Inbox.UntilAsync<RelayClientState.Connecting>(node.Client, static s => s.Failure is not null)).Failure!); // checked
        Assert.True(node.Client.TrySend(node.Id, Ecn.NotEct, 0, "x"u8)); // queued until connected
    }

    [Fact]
    public async Task A_probe_reports_a_reset_connection_without_throwing()
    {
        using var server = new ResettingServer();
        for (var i = 0; i < ResettingServer.Attempts; i++)
            Assert.NotNull((await RelayProbe.PingAsync(server.Url, ProbeClock)).Failure);
    }

    [Fact]
    public async Task Wrong_settings_are_explained()
    {
        await using var relay = await RelayServer.StartAsync(Options);
        (RelayServerOptions Options, string Problem)[] wrong =
        [
            (Options with { Listen = relay.EndPoints }, "Another program is using the port"),
            (Options with { Listen = [] }, "must contain at least one address"),
            (Options with { AllowedPeers = ["nobody"] }, "\"nobody\", which is not a node id"),
            (Options with { CertificateFile = "/no/such.pem" }, "cannot be read"),
            (Options with { KeyFile = "/no/such.pem" }, "CertificateFile is missing"),
            (Options with { AccessToken = " " }, "must not be empty"),
            (Options with { AccessToken = "schlüssel" }, "not valid in an HTTP header"),
            (Options with { MaxBytesPerSecond = 1000 }, "at least 65536"),
        ];
        foreach (var (options, problem) in wrong)
        {
            var error = await Assert.ThrowsAsync<RelayServerException>(async () => await RelayServer.StartAsync(options));
            Assert.Contains(problem, error.Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task IPv4_and_IPv6_can_be_bound_separately()
    {
        Assert.SkipWhen(!Socket.OSSupportsIPv6, "needs IPv6");
        int port;
        await using (var first = await RelayServer.StartAsync(Options with { Listen = [new(IPAddress.IPv6Any, 0)] }))
            port = first.EndPoints[0].Port; // free in both families after disposal
        IPEndPoint[] both = [new(IPAddress.Any, port), new(IPAddress.IPv6Any, port)];
        await using var relay = await RelayServer.StartAsync(Options with { Listen = both, AddressPort = 0 });
        Assert.NotNull((await RelayProbe.PingAsync(new Uri($"http://127.0.0.1:{port}/"), ProbeClock)).Latency);
        Assert.NotNull((await RelayProbe.PingAsync(new Uri($"http://[::1]:{port}/"), ProbeClock)).Latency);
    }

    internal static Uri UrlOf(RelayServer relay) => new($"http://{relay.EndPoints[0]}/");

    /// <summary>Returns the hash of the certificate that the relay presents.</summary>
    private static async Task<string?> CertificateHashAsync(Uri url)
    {
        string? seen = null;
        await RelayProbe.PingAsync(url, ProbeClock, (_, c, _, _) => (seen = c?.GetCertHashString()) is null);
        return seen;
    }

    private static async Task<(string, Ecn, int, string)> NextAsync(Node node)
    {
        var (source, ecn, segmentSize, bytes) = await node.Inbox.NextAsync();
        return (source, ecn, segmentSize, System.Text.Encoding.ASCII.GetString(bytes));
    }

    /// <summary>Measures real time, but extends a probe's timeout of 3 s, which a busy machine can exceed.</summary>
    private sealed class LongTimeoutClock : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback, state, BusyMachine.Timeout, period);
    }
}
