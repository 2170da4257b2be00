using System.Net;
using System.Text;
using System.Threading.Channels;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using Grpc.Net.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Diagnostics;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>Mosaik's errors get the status of their framework, unless the application chooses another status.</summary>
public sealed class ErrorStatusTests
{
    private static readonly Marshaller<string> Text = new(Encoding.UTF8.GetBytes, Encoding.UTF8.GetString);
    private static readonly Method<string, string> Unary = new(MethodType.Unary, "Errors", "Unary", Text, Text);
    private static readonly Method<string, string> Streaming = new(MethodType.ServerStreaming, "Errors", "Streaming", Text, Text);

    [Theory, InlineData("earlier service"), InlineData("later service"), InlineData("delegate"), InlineData("page"), InlineData("page and middleware")]
    public async Task The_exception_handler_of_the_application_runs_first(string style)
    {
        var builder = CreateBuilder(HttpProtocols.Http1);
        builder.Services.AddProblemDetails().AddResponseCompression(static options => options.MimeTypes = ["*/*"]);
        if (style == "earlier service")
            builder.Services.AddExceptionHandler<OwnHandler>();
        builder.AddMosaikCluster("shop");
        if (style == "later service")
            builder.Services.AddExceptionHandler<OwnHandler>();
        await using var app = builder.Build();
        app.UseResponseCompression();
        _ = style switch
        {
            "delegate" => app.UseExceptionHandler(static errors => errors.Run(RespondAsync)),
            "page" or "page and middleware" => app.UseExceptionHandler("/error"),
            _ => app.UseExceptionHandler(),
        };
        if (style == "page and middleware")
        {
            app.Use(static (context, next) => context.Request.Path.StartsWithSegments("/throw", StringComparison.Ordinal, out var rest)
                ? throw CreateError(rest.ToString()[1..]) : next(context));
            app.UseMosaikExceptionHandler();
        }

        app.Map("/error", RespondAsync);
        app.MapGet("/throw/{name}", static void (string name) => throw CreateError(name));
        await app.StartAsync();

        using var handler = new SocketsHttpHandler { AutomaticDecompression = DecompressionMethods.All };
        using var client = new HttpClient(handler);
        foreach (var (name, status, text) in ((string, int, string)[])
            [("duplicate", 422, "own text"), ("refused", 503, "safeToRepeat"), ("unknown", 503, "safeToRepeat"), ("bug", 500, "own text")])
        {
            using var response = await client.GetAsync(new Uri($"{app.Urls.Single()}/throw/{name}"));
            Assert.Equal((name, status), (name, (int)response.StatusCode));
            Assert.Contains(text, await response.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        }
    }

    [Theory, InlineData("problem"), InlineData("no body"), InlineData("delegate"), InlineData("page"), InlineData("report all"), InlineData("muted")]
    [InlineData("own options")]
    public async Task The_logs_show_the_status_that_the_client_gets(string style)
    {
        using var log = new CapturedLog();
        var statuses = Channel.CreateUnbounded<int>();
        var builder = CreateBuilder(HttpProtocols.Http1);
        builder.Logging.AddProvider(log).AddFilter("Microsoft.*Middleware", style == "muted" ? LogLevel.None : LogLevel.Error).AddFilter("Microsoft", LogLevel.Warning);
        builder.AddMosaikCluster("shop");
        builder.Services.AddProblemDetails();
        if (style == "report all")
            builder.Services.AddExceptionHandler(static options => options.SuppressDiagnosticsCallback = static _ => false);
        await using var app = builder.Build();
        app.Use(async (context, next) =>
        {
            await next(context);
            statuses.Writer.TryWrite(context.Response.StatusCode);
        });
        _ = style switch
        {
            "delegate" => app.UseExceptionHandler(static errors => errors.Run(static context => Results.Problem().ExecuteAsync(context))),
            "page" => app.UseExceptionHandler("/error", createScopeForErrors: true),
            "own options" => app.UseExceptionHandler(new ExceptionHandlerOptions { SuppressDiagnosticsCallback = static _ => false }),
            _ => app.UseExceptionHandler(),
        };
        app.Map("/error", static () => "error page");
        app.MapGet("/throw/{name}", static void (string name) => throw CreateError(name));
        await app.StartAsync();

        using var client = new HttpClient();
        client.DefaultRequestHeaders.Accept.ParseAdd(style == "no body" ? "text/html" : "*/*");
        foreach (var (name, status) in ((string, int)[])[("duplicate", 409), ("refused", 503), ("bug", 500)])
        {
            log.Warnings.Clear();
            using var response = await client.GetAsync(new Uri($"{app.Urls.Single()}/throw/{name}"));
            Assert.Equal((status, status), ((int)response.StatusCode, await statuses.Reader.ReadAsync()));
            var isReported = style is "report all" or "own options" || (name == "bug" && style != "muted");
            Assert.Equal((name, isReported), (name, log.Warnings.Any(static line => line.Contains("unhandled exception", StringComparison.Ordinal))));
        }
    }

    [Fact]
    public async Task A_gRPC_call_gets_a_status_that_says_whether_to_retry()
    {
        var builder = CreateBuilder(HttpProtocols.Http2);
        builder.AddMosaikCluster("shop");
        builder.Services.AddSingleton<IServiceMethodProvider<Methods>, Methods>().AddGrpc();
        await using var app = builder.Build();
        app.MapGrpcService<Methods>();
        await app.StartAsync();

        using var channel = GrpcChannel.ForAddress(app.Urls.Single(), new() { HttpHandler = new SocketsHttpHandler { UseProxy = false }, DisposeHttpClient = true });
        var client = channel.CreateCallInvoker();
        foreach (var expected in ((string Name, StatusCode, string?)[])
        [
            ("refused", StatusCode.Unavailable, null), ("unknown", StatusCode.Unavailable, "-1"), ("duplicate", StatusCode.AlreadyExists, null),
            ("bug", StatusCode.Unknown, null), ("own", StatusCode.Aborted, null),
        ])
        {
            using var unary = client.AsyncUnaryCall(Unary, null, new(deadline: DateTime.UtcNow.AddHours(1)), expected.Name);
            using var stream = client.AsyncServerStreamingCall(Streaming, null, default, expected.Name);
            Assert.True(await stream.ResponseStream.MoveNext());
            foreach (var result in (Task[])[unary.ResponseAsync, stream.ResponseStream.MoveNext()])
            {
                var error = await Assert.ThrowsAsync<RpcException>(() => result);
                Assert.Equal(expected, (expected.Name, error.StatusCode, error.Trailers.GetValue("grpc-retry-pushback-ms")));
            }
        }
    }

    private static WebApplicationBuilder CreateBuilder(HttpProtocols protocols)
    {
        var builder = WebApplication.CreateEmptyBuilder(new() { EnvironmentName = "Production" });
        builder.WebHost.UseKestrelCore().ConfigureKestrel(server => server.Listen(IPAddress.Loopback, 0, port => port.Protocols = protocols));
        new TestCluster().AddReplica(builder.Services.AddRouting());
        return builder;
    }

    private static Exception CreateError(string name) => name switch
    {
        "duplicate" => new DuplicateKeyException("main", "customers", "Email"),
        "refused" or "unknown" => new Outage(isSafe: name == "refused"),
        "own" => new RpcException(new Status(StatusCode.Aborted, "own text", new Outage(isSafe: true))),
        _ => new InvalidOperationException(name),
    };

    private static Task RespondAsync(HttpContext context)
    {
        if (context.Features.Get<IExceptionHandlerFeature>()?.Error is DuplicateKeyException)
            context.Response.StatusCode = StatusCodes.Status422UnprocessableEntity;
        return context.Response.WriteAsJsonAsync("own text");
    }

    private sealed class OwnHandler : IExceptionHandler
    {
        public async ValueTask<bool> TryHandleAsync(HttpContext httpContext, Exception exception, CancellationToken cancellationToken)
        {
            await RespondAsync(httpContext);
            return true;
        }
    }

    private sealed class Methods : IServiceMethodProvider<Methods>
    {
        public void OnServiceMethodDiscovery(ServiceMethodProviderContext<Methods> context)
        {
            context.AddUnaryMethod(Unary, [], static (_, name, _) => throw CreateError(name));
            context.AddServerStreamingMethod(Streaming, [], static async (_, name, replies, call) =>
            {
                await replies.WriteAsync("first", call.CancellationToken);
                throw CreateError(name);
            });
        }
    }

    private sealed class Outage(bool isSafe) : MosaikException("as the test wants it")
    {
        public override bool IsTransient => true;

        public override bool IsSafeToRepeat => isSafe;
    }
}
