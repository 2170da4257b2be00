using System.Net;
using System.Net.Sockets;

namespace Mosaik.EndToEnd.Tests;

/// <summary>Runs three processes of the stock service sample, and acts as their HTTP client.</summary>
internal sealed class Shop : IAsyncDisposable
{
    private readonly HttpClient _client = new() { Timeout = BusyMachine.Timeout };
    private readonly int _http = FreePorts.Tcp(3);
    private readonly int _udp = FreePorts.Udp(3);
    private readonly ToolProcess[] _replicas = new ToolProcess[3];

    public Shop()
    {
        for (var replica = 1; replica <= 3; replica++)
            Start(replica);
    }

    /// <summary>Starts a replica that is not running.</summary>
    public void Start(int replica) => _replicas[replica - 1] = ToolProcess.Sample(
        "StockService", $"{replica}", "--HttpPort", $"{_http}", "--UdpPort", $"{_udp}");

    /// <summary>Kills a replica.</summary>
    public async Task KillAsync(int replica)
    {
        _replicas[replica - 1].Kill();
        await _replicas[replica - 1].DisposeAsync();
    }

    /// <summary>Shuts a replica down gracefully.</summary>
    public async Task StopAsync(int replica)
    {
        _replicas[replica - 1].Interrupt();
        Assert.Equal(0, await _replicas[replica - 1].ExitAsync());
        await _replicas[replica - 1].DisposeAsync();
    }

    public async Task<bool> IsReadyAsync(int replica) => await StatusAsync(replica, "ready") == HttpStatusCode.OK;

    /// <summary>Returns the number of apples that a replica reports, or null if the request fails.</summary>
    public async Task<int?> StockAsync(int replica)
    {
        try
        {
            using var response = await _client.GetAsync(UrlOf(replica, "stock/apple"));
            return response.IsSuccessStatusCode ? await response.Content.ReadFromJsonAsync<int>() : null;
        }
        catch (Exception error) when (error is HttpRequestException or SocketException)
        {
            return null;
        }
    }

    /// <summary>Reserves apples at a running replica, without a retry.</summary>
    public async Task<HttpStatusCode> TryReserveAsync(int replica, int count)
    {
        using var response = await _client.PutAsJsonAsync(UrlOf(replica, $"reservations/{Guid.NewGuid()}"), new Parcel("apple", count));
        return response.StatusCode;
    }

    /// <summary>
    /// Sends an order, and retries until it is processed. Each retry uses the next replica if <paramref name="failOver"/> is true.
    /// </summary>
    public async Task<Receipt> OrderAsync(string kind, int replica, int count, bool failOver = true)
    {
        var path = $"{kind}/{Guid.NewGuid()}";
        for (var deadline = DateTime.UtcNow + BusyMachine.Timeout; DateTime.UtcNow < deadline; replica = failOver ? (replica % 3) + 1 : replica)
        {
            try
            {
                using var response = await _client.PutAsJsonAsync(UrlOf(replica, path), new Parcel("apple", count));
                if (response.StatusCode is HttpStatusCode.OK or HttpStatusCode.Conflict)
                    return (await response.Content.ReadFromJsonAsync<Receipt>())!; // both statuses come with a receipt
                Assert.Equal(HttpStatusCode.ServiceUnavailable, response.StatusCode);
            }
            catch (Exception error) when (error is HttpRequestException or SocketException)
            {
                // The replica is not running.
            }

            await Task.Delay(100);
        }

        throw new TimeoutException($"nobody took the order\n{string.Join('\n', _replicas.Select(static r => r.Errors))}");
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var replica in _replicas)
            await replica.DisposeAsync();
        _client.Dispose();
    }

    private async Task<HttpStatusCode?> StatusAsync(int replica, string path)
    {
        try
        {
            using var response = await _client.GetAsync(UrlOf(replica, path));
            return response.StatusCode;
        }
        catch (Exception error) when (error is HttpRequestException or SocketException)
        {
            return null;
        }
    }

    private Uri UrlOf(int replica, string path) => new($"http://127.0.0.1:{_http + replica}/{path}");

    private sealed record Parcel(string Item, int Count);
}

/// <summary>The service's response to an order.</summary>
internal sealed record Receipt(bool IsAccepted, int Left);
