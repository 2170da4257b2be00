using System.Net;
using System.Net.Sockets;

namespace Mosaik.Integrations.Tests.Processes;

/// <summary>
/// Three slots for a <see cref="Replica"/>, each with a data directory, and one HTTP client that sends its cookies to all of them.
/// </summary>
internal sealed class WebService : IDisposable
{
    /// <summary>The slot whose replica can be isolated from the others.</summary>
    public const int Cuttable = 2;

    private readonly HttpClient _browser = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = BusyMachine.Patience };
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("mosaik-service-");
    private readonly Socket[] _siloPorts = [ReservePort(), ReservePort(), ReservePort()];
    private readonly Replica?[] _running = new Replica?[3];
    private readonly List<Replica> _lives = [];

    /// <summary>The slots in which a replica is running.</summary>
    public int[] Running => [.. Enumerable.Range(0, _running.Length).Where(place => _running[place] is not null)];

    public string Log => string.Join('\n', _lives.SelectMany(static life => life.Log));

    public Replica this[int place] => _running[place] ?? throw new InvalidOperationException($"Nothing runs in place {place}.");

    /// <summary>Starts a replica in every empty slot, and waits until all are ready and connected.</summary>
    public async Task StartAsync()
    {
        foreach (var place in Enumerable.Range(0, _running.Length).Except(Running))
        {
            var peer = Running is [var first, ..] ? await this[first].Node : "";
            _lives.Add(_running[place] = new Replica($"{place}.{_lives.Count}",
            [
                "Urls=http://127.0.0.1:0", $"SiloPort={((IPEndPoint)_siloPorts[place].LocalEndPoint!).Port}", $"CanBeCut={place == Cuttable}", // it is bound
                "Mosaik:Key=a key that only these tests have", "Mosaik:Replicas=3", "Mosaik:Listen=127.0.0.1:0", $"Mosaik:Peers={peer}",
                $"Mosaik:DataDirectory={Path.Combine(_folder.FullName, $"{place}")}",
            ]));
        }

        await BusyMachine.UntilAsync(async () => !(await AskAllAsync("/ready")).Contains(null));
        await UntilAllSayAsync("/others", "2");
    }

    public Task StopAsync(int place) => Take(place).StopAsync();

    public void Kill(int place) => Take(place).Kill();

    /// <summary>Returns the response body, or null if the status is not a success.</summary>
    public async Task<string?> TryAskAsync(int place, string path, string source = "none")
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, await this[place].Url + path) { Headers = { { "Source", source } } };
        using var answer = await _browser.SendAsync(request);
        return answer.IsSuccessStatusCode ? await answer.Content.ReadAsStringAsync() : null;
    }

    public async Task<string> AskAsync(int place, string path) =>
        await TryAskAsync(place, path) ?? throw new HttpRequestException($"Replica {this[place].Name} has failed at {path}.");

    public Task<string?[]> AskAllAsync(string path, string source = "none") => Task.WhenAll(Running.Select(place => TryAskAsync(place, path, source)));

    public Task UntilAllSayAsync(string path, string answer) =>
        BusyMachine.UntilAsync(async () => (await AskAllAsync(path)).All(text => text == answer), $"all say {answer} at {path}");

    public void Dispose()
    {
        _lives.ForEach(static life => life.Dispose());
        Array.ForEach(_siloPorts, static port => port.Dispose());
        _browser.Dispose();
        _folder.Delete(recursive: true);
    }

    /// <summary>
    /// Reserves a port, because Orleans needs a fixed one. The system assigns a bound port to no other socket, but a silo can still bind
    /// it, because this socket allows reuse and does not listen.
    /// </summary>
    private static Socket ReservePort()
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.ReuseAddress, true);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        return socket;
    }

    private Replica Take(int place)
    {
        var replica = this[place];
        _running[place] = null;
        return replica;
    }
}
