using System.Net;
using System.Net.Sockets;

namespace Mosaik.Integrations.Tests.Processes;

/// <summary>
/// Three slots for a <see cref="Replica"/>, each with a data directory, and one HTTP client that sends its cookies to all of them.
/// </summary>
internal sealed class WebService : IDisposable
{
    /// <summary>The slot whose replica can be isolated from the others.</summary>
    public const int IsolatableSlot = 2;

    private readonly HttpClient _browser = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = BusyMachine.Timeout };
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("mosaik-service-");
    private readonly Socket[] _siloPorts = [ReservePort(), ReservePort(), ReservePort()];
    private readonly Replica?[] _running = new Replica?[3];
    private readonly List<Replica> _started = [];

    /// <summary>The slots in which a replica is running.</summary>
    public int[] Running => [.. Enumerable.Range(0, _running.Length).Where(slot => _running[slot] is not null)];

    public string Log => string.Join('\n', _started.SelectMany(static replica => replica.Log));

    public Replica this[int slot] => _running[slot] ?? throw new InvalidOperationException($"Nothing runs in place {slot}.");

    /// <summary>Starts a replica in every empty slot, and waits until all are ready and connected.</summary>
    public async Task StartAsync()
    {
        foreach (var slot in Enumerable.Range(0, _running.Length).Except(Running))
        {
            var peer = Running is [var first, ..] ? await this[first].Node : "";
            _started.Add(_running[slot] = new Replica($"{slot}.{_started.Count}",
            [
                "Urls=http://127.0.0.1:0", $"SiloPort={((IPEndPoint)_siloPorts[slot].LocalEndPoint!).Port}", $"CanBeCut={slot == IsolatableSlot}", // it is bound
                "Mosaik:Key=a key that only these tests have", "Mosaik:Replicas=3", "Mosaik:Listen=127.0.0.1:0", $"Mosaik:Peers={peer}",
                $"Mosaik:DataDirectory={Path.Combine(_folder.FullName, $"{slot}")}",
            ]));
        }

        await BusyMachine.UntilAsync(async () => !(await GetFromAllAsync("/ready")).Contains(null));
        await UntilAllReturnAsync("/others", "2");
    }

    public Task StopAsync(int slot) => Take(slot).StopAsync();

    public void Kill(int slot) => Take(slot).Kill();

    /// <summary>Returns the response body, or null if the status is not a success.</summary>
    public async Task<string?> TryGetAsync(int slot, string path, string source = "none")
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, await this[slot].Url + path) { Headers = { { "Source", source } } };
        using var answer = await _browser.SendAsync(request);
        return answer.IsSuccessStatusCode ? await answer.Content.ReadAsStringAsync() : null;
    }

    public async Task<string> GetAsync(int slot, string path) =>
        await TryGetAsync(slot, path) ?? throw new HttpRequestException($"Replica {this[slot].Name} has failed at {path}.");

    public Task<string?[]> GetFromAllAsync(string path, string source = "none") => Task.WhenAll(Running.Select(slot => TryGetAsync(slot, path, source)));

    public Task UntilAllReturnAsync(string path, string answer) =>
        BusyMachine.UntilAsync(async () => (await GetFromAllAsync(path)).All(text => text == answer), $"all say {answer} at {path}");

    public void Dispose()
    {
        _started.ForEach(static replica => replica.Dispose());
        Array.ForEach(_siloPorts, static port => port.Dispose());
        _browser.Dispose();
        _folder.Delete(recursive: true);
    }

    /// <summary>
    /// Reserves a port, because Orleans needs a fixed one. The system assigns a bound port to no other socket, but a silo can still bind
    /// it, because this socket allows reuse and does not listen.
    /// </summary>
    public static Socket ReservePort()
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.ReuseAddress, true);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        return socket;
    }

    private Replica Take(int slot)
    {
        var replica = this[slot];
        _running[slot] = null;
        return replica;
    }
}
