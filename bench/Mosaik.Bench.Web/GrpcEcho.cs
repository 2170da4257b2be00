using System.Buffers;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using Grpc.Net.Client;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Web;

/// <summary>Serves or calls a unary method of gRPC for .NET over one TLS connection. The service is a singleton, and the bytes skip Protobuf.</summary>
internal sealed class GrpcEcho : EchoNode
{
    private static readonly Marshaller<byte[]> Bytes = new(Write, static context => context.PayloadAsNewBuffer());
    private static readonly Method<byte[], byte[]> Echo = new(MethodType.Unary, "bench", "Echo", Bytes, Bytes);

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
        var service = new Service();
        builder.Services.AddRouting().AddSingleton(service).AddSingleton<IServiceMethodProvider<Service>>(service).AddGrpc();
        _server = builder.Build();
        _server.MapGrpcService<Service>();
        await _server.StartAsync();
        return new NodeReady(start.Address, certificate.GetCertHashString(HashAlgorithmName.SHA256));
    }

    protected override Task<Func<byte[], ValueTask<byte[]>>> ConnectAsync(NodeStart server)
    {
        var handler = new SocketsHttpHandler { UseProxy = false };
        handler.SslOptions.RemoteCertificateValidationCallback = (_, certificate, _, _) => certificate?.GetCertHashString(HashAlgorithmName.SHA256) == server.Key;
        _channel = GrpcChannel.ForAddress($"https://{server.Address}", new GrpcChannelOptions { HttpHandler = handler, DisposeHttpClient = true });
        var invoker = _channel.CreateCallInvoker();
        return Task.FromResult<Func<byte[], ValueTask<byte[]>>>(request => new(invoker.AsyncUnaryCall(Echo, null, default, request).ResponseAsync));
    }

    private static void Write(byte[] message, SerializationContext context)
    {
        context.SetPayloadLength(message.Length);
        context.GetBufferWriter().Write(message);
        context.Complete();
    }

    private sealed class Service : IServiceMethodProvider<Service>
    {
        public void OnServiceMethodDiscovery(ServiceMethodProviderContext<Service> context) =>
            context.AddUnaryMethod(Echo, [], static (_, request, _) => Task.FromResult(request));
    }
}
