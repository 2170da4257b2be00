using System.Net.Sockets;

namespace Mosaik.EndToEnd.Tests.Deployments;

/// <summary>
/// Starts and stops pods as Kubernetes does. A pod gets requests from its first successful <c>/ready</c> until it is stopped, even if it
/// becomes unready in between. Its open requests finish before SIGTERM, as with a <c>preStop</c> hook. Every pod holds a lock of its own
/// for as long as it gets requests.
/// </summary>
internal sealed class Cluster(Findings findings) : IDisposable
{
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = BusyMachine.Timeout };
    private readonly DirectoryInfo _volumes = Directory.CreateTempSubdirectory("mosaik-deployed-");
    private readonly Lock _lock = new();
    private readonly List<Pod> _running = [];
    private readonly List<Pod> _serving = [];
    private readonly List<(Pod Pod, Task Request)> _open = [];
    private readonly Dictionary<Pod, TimeSpan> _lockedAt = [];
    private int _started, _turn;

    /// <summary>The pods that get requests, the oldest first.</summary>
    public Pod[] Serving
    {
        get
        {
            lock (_lock)
                return [.. _serving];
        }
    }

    /// <summary>Further settings for the pods that start from now on, as <c>NAME=VALUE</c>.</summary>
    public string[] Settings { get; set; } = [];

    public int Requests { get; private set; }

    public TimeSpan LongestRequest { get; private set; }

    /// <summary>The number of locks that were held until their pod released them.</summary>
    public int KeptLocks { get; private set; }

    /// <summary>Starts one pod on each volume, and waits until all are ready. A null volume is a new one.</summary>
    public async Task StartAsync(string program, params string?[] volumes)
    {
        List<Task> starts = [];
        foreach (var volume in volumes)
        {
            var name = $"pod-{++_started}";
            var peers = await Task.WhenAll(_running.Select(static pod => pod.Node));
            _running.Add(new Pod(name, program, volume ?? Path.Combine(_volumes.FullName, name), peers, Settings, findings));
            starts.Add(AdmitAsync(_running[^1]));
        }

        await Task.WhenAll(starts);
    }

    /// <summary>Sends SIGTERM to all of the pods at the same moment, and waits for their exits.</summary>
    public async Task StopAsync(params Pod[] pods)
    {
        Task[] open;
        lock (_lock)
        {
            _serving.RemoveAll(pods.Contains);
            open = [.. _open.Where(each => pods.Contains(each.Pod)).Select(static each => each.Request)];
        }

        await Task.WhenAll(open);
        foreach (var pod in pods)
            await ReleaseAsync(pod);
        await Task.WhenAll(pods.Select(static pod => pod.TerminateAsync()));
        _running.RemoveAll(pods.Contains);
        Array.ForEach(pods, static pod => pod.Dispose());
    }

    /// <summary>Replaces each pod on its volume, and stops the next one as soon as the replacement is ready.</summary>
    public async Task RollAsync(string program)
    {
        foreach (var pod in Serving)
        {
            await StopAsync(pod);
            await StartAsync(program, pod.Volume);
        }
    }

    /// <summary>Sends a request to the next pod in turn. Returns null if it fails.</summary>
    public Task<string?> SendAsync(string path)
    {
        lock (_lock)
        {
            var pod = _serving[_turn++ % _serving.Count];
            var request = SendAsync(pod, path);
            _open.RemoveAll(static each => each.Request.IsCompleted);
            _open.Add((pod, request));
            return request;
        }
    }

    /// <summary>Sends a request to one pod, once. Records a failure and returns null unless the status is a success.</summary>
    public async Task<string?> SendAsync(Pod pod, string path)
    {
        var (start, failure) = (findings.Now, "");
        try
        {
            using var response = await _http.PostAsync(await pod.Url + path, null);
            var text = await response.Content.ReadAsStringAsync();
            if (response.IsSuccessStatusCode)
                return text;
            failure = $"{(int)response.StatusCode} {text}";
        }
        catch (Exception error) when (error is HttpRequestException or SocketException or TaskCanceledException)
        {
            failure = error.Message;
        }
        finally
        {
            lock (_lock)
                (Requests, LongestRequest) = (Requests + 1, findings.Now - start > LongestRequest ? findings.Now - start : LongestRequest);
        }

        findings.Failed(start, $"{pod.Name} {path[..Math.Min(path.Length, 20)]}: {failure}");
        return null;
    }

    public void Dispose()
    {
        _running.ForEach(static pod => pod.Dispose());
        _http.Dispose();
        _volumes.Delete(recursive: true);
    }

    private async Task AdmitAsync(Pod pod)
    {
        var probe = await pod.Url + "/ready";
        await BusyMachine.UntilAsync(
            async () =>
            {
                using var response = await _http.GetAsync(probe);
                return response.IsSuccessStatusCode;
            },
            $"{pod.Name} is ready");
        findings.Log($"{pod.Name} is ready");
        lock (_lock)
            _serving.Add(pod);
        if (await SendAsync(pod, $"/hold/{pod.Name}") is null)
            return;
        lock (_lock)
            _lockedAt[pod] = findings.Now;
    }

    /// <summary>The holder must not have been told of a loss, and no other pod may get the lock.</summary>
    private async Task ReleaseAsync(Pod pod)
    {
        if (!_lockedAt.Remove(pod, out var since))
            return;
        var isFree = Serving is [var other, ..] && await SendAsync(other, $"/free/{pod.Name}") == "true";
        var outcome = await SendAsync(pod, $"/release/{pod.Name}");
        Assert.False(isFree && outcome == "kept", $"Two pods held the lock of {pod.Name}.");
        if (outcome == "lost")
            findings.Failed(since, $"{pod.Name} has lost its lock");
        else if (outcome == "kept")
            KeptLocks++;
    }
}
