using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Grpc.Net.Client;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Web.Protobuf;

namespace Mosaik.Bench.Web;

/// <summary>Serves or calls a unary method of gRPC for .NET over one TLS connection. The service is a singleton.</summary>
internal sealed class GrpcEcho<T>(T message, Func<Echo.EchoClient, T, AsyncUnaryCall<T>> call) : EchoNode<T>(message)
{
    private X509Certificate2? _certificate;
    private WebApplication? _server;
    private GrpcChannel? _channel;

    public override async ValueTask DisposeAsync()
    {
        _channel?.Dispose();
        if (_server is not null)
            await _server.DisposeAsync();
        _certificate?.Dispose();
    }

    protected override async Task<NodeReady> ServeAsync(NodeStart start)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var now = DateTimeOffset.UtcNow;
        using var created = new CertificateRequest("CN=bench", key, HashAlgorithmName.SHA256).CreateSelfSigned(now.AddDays(-1), now.AddDays(1));
        var certificate = _certificate = X509CertificateLoader.LoadPkcs12(created.Export(X509ContentType.Pkcs12), null);
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPEndPoint.Parse(start.Address), listen => listen.UseHttps(certificate)));
        builder.Services.AddRouting().AddSingleton<GrpcEchoService>().AddGrpc();
        _server = builder.Build();
        _server.MapGrpcService<GrpcEchoService>();
        await _server.StartAsync();
        return new NodeReady(start.Address, certificate.GetCertHashString(HashAlgorithmName.SHA256));
    }

    protected override Task<Func<T, ValueTask<T>>> ConnectAsync(NodeStart server)
    {
        var handler = new SocketsHttpHandler { UseProxy = false };
        handler.SslOptions.RemoteCertificateValidationCallback = (_, certificate, _, _) => certificate?.GetCertHashString(HashAlgorithmName.SHA256) == server.Key;
        _channel = GrpcChannel.ForAddress($"https://{server.Address}", new GrpcChannelOptions { HttpHandler = handler, DisposeHttpClient = true });
        var client = new Echo.EchoClient(_channel);
        return Task.FromResult<Func<T, ValueTask<T>>>(request => new(call(client, request).ResponseAsync));
    }
}
