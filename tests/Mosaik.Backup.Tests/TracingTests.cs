using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Mosaik.Backups.Driver;

namespace Mosaik.Backup.Tests;

/// <summary>An idle cluster keeps reading an object that does not exist, which must not look like a failing dependency of the application.</summary>
public sealed class TracingTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory, InlineData("s3://backups/shop?region=us-east-1&endpoint=SERVER"), InlineData("azure://mosaik/backups/shop")]
    public async Task A_missing_object_adds_no_span(string url)
    {
        using var server = new TcpListener(IPAddress.Loopback, 0);
        server.Start();
        using var stopSource = CancellationTokenSource.CreateLinkedTokenSource(Token);
        var (address, serving) = ($"http://{server.LocalEndpoint}", ServeAsync(server, stopSource.Token));

        // With these made-up credentials, the SDKs contact only the server.
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
        Environment.SetEnvironmentVariable("AWS_ACCESS_KEY_ID", "made-up");
        Environment.SetEnvironmentVariable("AWS_SECRET_ACCESS_KEY", "made-up");
        Environment.SetEnvironmentVariable("AZURE_STORAGE_CONNECTION_STRING", $"AccountName=mosaik;AccountKey=bWFkZS11cA==;BlobEndpoint={address}/mosaik");

        ConcurrentQueue<ActivityStatusCode> spans = [];
        using var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == "System.Net.Http",
            Sample = static (ref _) => ActivitySamplingResult.AllDataAndRecorded,
            ActivityStopped = span => spans.Enqueue(span.Status),
        };
        ActivitySource.AddActivityListener(listener);

        using var store = BackupStores.Open(new Uri(url.Replace("SERVER", address, StringComparison.Ordinal)), TaskScheduler.Default);
        Assert.Null(await store.ReadAsync("missing", Token));
        Assert.Empty(spans);

        using var client = new HttpClient();
        (await client.GetAsync(new Uri($"{address}/missing"), Token)).Dispose();
        Assert.Equal([ActivityStatusCode.Error], spans);
        await stopSource.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => serving);
    }

    // The bucket exists, and is empty.
    private static async Task ServeAsync(TcpListener server, CancellationToken stopToken)
    {
        while (true)
        {
            using var connection = await server.AcceptTcpClientAsync(stopToken);
            var stream = connection.GetStream();
            using var reader = new StreamReader(stream);
            var isMissing = (await reader.ReadLineAsync(stopToken))?.Contains("/missing", StringComparison.Ordinal) == true;
            while (await reader.ReadLineAsync(stopToken) is { Length: > 0 })
            {
                // The headers do not matter.
            }

            var (status, body) = isMissing ? ("404 Not Found", "<Error><Code>NoSuchKey</Code></Error>") : ("200 OK", "");
            var response = $"HTTP/1.1 {status}\r\nx-ms-error-code: BlobNotFound\r\nContent-Length: {body.Length}\r\nConnection: close\r\n\r\n{body}";
            await stream.WriteAsync(Encoding.ASCII.GetBytes(response), stopToken);
        }
    }
}
