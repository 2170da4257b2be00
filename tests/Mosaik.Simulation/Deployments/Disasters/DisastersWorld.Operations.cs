namespace Mosaik.Simulation.Deployments.Disasters;

// What happens to the service. Each operation starts and ends with at least Replicas pods.
internal sealed partial class DisastersWorld
{
    private const int MostPods = 12;

    private int Minority => (Plan.Replicas - 1) / 2;

    private static string NamesOf(IEnumerable<Server> servers) => string.Join(',', servers.Select(static server => server.Name));

    private Task OperateAsync() => _script.NextBelow(16) switch
    {
        < 3 => ScaleAsync(),
        < 6 => LoseAsync(),
        < 8 => UnmountAsync(),
        < 11 when _servers.Count + Plan.Replicas <= MostPods => StartBehindFirewallAsync(),
        < 13 when _servers.Count > 1 => PartitionAsync(),
        < 14 => PauseAsync(),
        _ => RestartAsync(),
    };

    // Some runs end with a sequence that independent draws produce less than once in a thousand runs.
    private Task EndWithRareOperationAsync() => RandomOf("rare").NextBelow(24) switch
    {
        0 => ShrinkDuringPauseAsync(),
        1 when ClusterId is null && _servers.Count + Plan.Replicas <= MostPods => DeleteOlderHistoryAsync(),
        2 when Plan.Volumes == Volumes.All => StopLargeServiceAsync(),
        _ => Task.CompletedTask,
    };

    /// <summary>The oldest pods of a large service stop, so their votes move to pods that have omitted their bonds with the paused ones.</summary>
    private async Task ShrinkDuringPauseAsync()
    {
        var histories = Histories;
        await StartAsync(Create(MostPods - _servers.Count));
        await SettleAsync(isHarmless: true, histories);
        var staying = _servers.Where(server => server.Volume is not null || Plan.Volumes == Volumes.None).TakeLast(Plan.Replicas).ToArray();
        if (staying.Length < Plan.Replicas)
            return;
        Note(FaultKind.Scaling, $"scale down from {MostPods} to {NamesOf(staying)} during a pause");
        await WriteAsync(_servers, 20);
        var pause = Task.WhenAll(staying.Select(server => server.PauseAsync(_script.Milliseconds(500, 8000))));
        await RemoveAsync([.. _servers.Except(staying)], crashes: false);
        await pause;
        await SettleAsync(isHarmless: true, histories);
    }

    /// <summary>The votes move to pods whose signal comes a moment later. Those must not wait for the stopping pods with which they had no bond.</summary>
    private async Task StopLargeServiceAsync()
    {
        await StartAsync(Create(MostPods - _servers.Count));
        await SettleAsync(isHarmless: true, Histories);
        Note(FaultKind.Restart, "all pods stop");
        var began = Now;
        await RemoveAsync([.. _servers], crashes: false);
        if (Now - began > TimeSpan.FromSeconds(5))
            FailWithState("a whole service stops without delay", $"the last pod stopped after {(Now - began).TotalSeconds} s");
    }

    /// <summary>A green deployment is fenced by the blue one, which is then deleted. The operator must still be offered the green history.</summary>
    private async Task DeleteOlderHistoryAsync()
    {
        var (blue, green) = (_servers.ToArray(), Create(Plan.Replicas));
        Note(FaultKind.SecondBootstrap, $"{NamesOf(green)} start as a separate service, and outlive {NamesOf(blue)}");
        ListsOnlyOwnSide = true; // a pod that knows the addresses behind the firewall would wait for them
        Isolate(green);
        await StartAsync(green);
        await WaitForReadinessAsync(green, 12);
        await WriteAsync(green);
        Reconnect();
        for (var end = Now + Deadline; Now < end && green.Any(static server => server.IsReady);)
            await DelayAsync(ProbePeriod);
        await RemoveAsync(blue, crashes: false);
        await StartAsync(Plan.Volumes == Volumes.Mixed ? Replace(blue) : []);
        await SettleAsync(isHarmless: false, Histories);
    }

    /// <summary>Scales up, down to any number including zero, and back. The pods that stay may be paused while the others stop.</summary>
    private async Task ScaleAsync()
    {
        var (histories, more) = (Histories, Math.Min(MostPods - _servers.Count, _script.OneIn(20) ? MostPods : _script.Pick(0, 0, 1, 2)));
        if (more > 0)
        {
            Note(FaultKind.Scaling, $"scale up by {more}");
            await StartAsync(Create(more));
            await SettleAsync(isHarmless: true, histories);
        }

        var (leaving, keepsVolumes, pauses) = (Some(), !_script.OneIn(3), _script.OneIn(3));
        Server[] staying = [.. _servers.Except(leaving)];
        Note(FaultKind.Scaling, $"scale down to {staying.Length} without {NamesOf(leaving)}{(pauses ? " during a pause" : "")}, and back on {(keepsVolumes ? "kept" : "fresh")} volumes");
        var hasEnough = staying.Count(server => server.Volume is not null || Plan.Volumes == Volumes.None) >= Plan.Replicas;
        var isHarmless = hasEnough || Plan.Volumes switch
        {
            Volumes.All => keepsVolumes,
            Volumes.None => staying.Length > 0,
            _ => keepsVolumes && (staying.Length > 0 || HasDurableVoters()),
        };
        await WriteAsync(_servers, 20);
        var pause = Task.WhenAll((pauses ? staying : []).Select(server => server.PauseAsync(_script.Milliseconds(500, 4000))));
        await RemoveAsync(leaving, crashes: false);
        await pause;
        if (hasEnough)
        {
            await SettleAsync(isHarmless: true, histories);
            if (_script.OneIn(2))
                return;
        }

        await DelayAsync(_script.Milliseconds(0, 3000));
        await WriteAsync(staying);
        await StartAsync(keepsVolumes ? leaving : Replace(leaving));
        await SettleAsync(isHarmless, histories);
    }

    /// <summary>Hosts fail together with their volumes, and are replaced. A survivor may lag behind, and the lost disks may turn up later.</summary>
    private async Task LoseAsync()
    {
        var (histories, lost) = (Histories, Some());
        Server[] survivors = [.. _servers.Except(lost)];
        Note(FaultKind.LostVolume, $"lose {NamesOf(lost)}");
        if (survivors.Length > 1 && !_script.OneIn(3))
            Isolate([_script.Pick(survivors)]);
        await WriteAsync(lost);
        await WriteAsync(lost, 20);
        await RemoveAsync(lost, crashes: true);
        Reconnect();
        if (survivors.Length > 0 && lost.Length > Minority && _script.OneIn(2))
        {
            await DelayAsync(Detection);
            await _operator.RepairAsync(survivors);
        }

        await StartAsync(Replace(lost));
        await SettleAsync(lost.Length <= Minority, histories);
        Server[] returning = [.. lost.Where(static server => server.Volume is not null).Take(MostPods - _servers.Count)];
        if (returning.Length == 0 || IsOver || _script.OneIn(2))
            return;
        Note(FaultKind.Restart, $"the disks of {NamesOf(returning)} return");
        histories = Histories;
        await StartAsync(returning);
        await SettleAsync(isHarmless: survivors.Length > 0, histories);
    }

    /// <summary>Pods restart with an empty directory or none, because their volumes are not mounted. The mistake is corrected later.</summary>
    private async Task UnmountAsync()
    {
        var (histories, servers, hasDirectory) = (Histories, Some(), !_script.OneIn(3));
        Note(FaultKind.UnmountedVolume, $"{NamesOf(servers)} restart with {(hasDirectory ? "an empty" : "no")} directory");
        var volumes = Array.ConvertAll(servers, static server => server.Volume);
        await StopAsync(servers, _script.OneIn(3));
        Array.ForEach(servers, server => server.Volume = hasDirectory && server.Volume is not null ? NewVolume() : null);
        await StartAsync(servers);
        await WaitForReadinessAsync(servers, 12);
        await WriteAsync(servers);
        foreach (var batch in servers.Chunk(_script.OneIn(2) ? 1 : servers.Length))
        {
            await StopAsync(batch, crashes: false);
            Array.ForEach(batch, server => server.Volume = volumes[Array.IndexOf(servers, server)]);
            await StartAsync(batch);
            await WaitForReadinessAsync(batch, 2);
        }

        await SettleAsync(servers.Length <= Minority, histories);
    }

    /// <summary>A green deployment cannot reach the blue one. After the repair, either side may restart or be deleted before an operator looks.</summary>
    private async Task StartBehindFirewallAsync()
    {
        var (blue, green) = (_servers.ToArray(), Create(Plan.Replicas));
        var (writes, sequel) = (!_script.OneIn(4), _script.NextBelow(6));
        Note(FaultKind.SecondBootstrap, $"{NamesOf(green)} start behind a firewall{(writes ? " and are written to" : "")}");
        Isolate(green);
        await StartAsync(green);
        await WaitForReadinessAsync(green, !Plan.FirewallRejects && _script.OneIn(4) ? 70 : 12);
        if (ClusterId is not null && Array.Find(green, static server => server.IsReady) is { } ready)
            FailWithState("no group starts empty with ClusterId", $"{ready.Name} is ready outside its cluster");
        for (var i = writes ? _script.Pick(1, 3) : 0; i > 0; i--)
            await WriteAsync(green);
        Reconnect();
        if (sequel < 2 && writes && ClusterId is null)
        {
            await DelayAsync(_script.Milliseconds(0, 12_000));
            var side = _script.Pick(blue, green);
            Note(FaultKind.Restart, $"{NamesOf(side)} {(sequel == 0 ? "crash and restart" : "are deleted")}");
            await RemoveAsync(side, crashes: sequel == 0);
            await StartAsync(sequel == 0 ? side : Plan.Volumes == Volumes.Mixed ? Replace(side) : []);
        }

        await SettleAsync(!writes || ClusterId is not null, Histories);
    }

    /// <summary>An operator who sees both sides must be refused. One who sees only one side takes the other one for lost.</summary>
    private async Task PartitionAsync()
    {
        var (histories, servers) = (Histories, _script.Shuffled(_servers));
        var cut = 1 + _script.NextBelow(servers.Length - 1);
        var (near, far, views) = (servers[..cut], servers[cut..], _script.NextBelow(4));
        Note(FaultKind.Partition, $"isolate {NamesOf(near)}");
        Isolate(near);
        await WriteAsync(servers);
        await DelayAsync(Detection);
        await _operator.RepairAsync(views == 0 ? servers : near);
        if (views == 1)
            await _operator.RepairAsync(far);
        await WaitForReadinessAsync(near, 1);
        await WriteAsync(near);
        await WriteAsync(far);
        Reconnect();
        await SettleAsync(isHarmless: views != 1, views == 0 ? histories : Histories);
    }

    /// <summary>Pods are silent for seconds while new ones start.</summary>
    private async Task PauseAsync()
    {
        var (histories, paused, more) = (Histories, Some(), Math.Min(MostPods - _servers.Count, _script.Pick(1, 1, Plan.Replicas)));
        Note(FaultKind.Scaling, $"{NamesOf(paused)} pause while {more} pods start");
        var pause = Task.WhenAll(paused.Select(server => server.PauseAsync(_script.Milliseconds(1000, 15_000))));
        await StartAsync(Create(more));
        await DelayAsync(_script.Milliseconds(0, 5000));
        await WriteAsync(_servers);
        await pause;
        await SettleAsync(isHarmless: true, histories);
    }

    /// <summary>Pods crash together, or are restarted one after the other.</summary>
    private async Task RestartAsync()
    {
        var (histories, servers, crashes) = (Histories, Some(), _script.OneIn(2));
        var isHarmless = HasDurableVoters() || (crashes ? servers.Count(static server => server.Volume is null) <= Minority : _servers.Count > 1);
        Note(crashes ? FaultKind.Restart : FaultKind.RollingUpdate, $"{NamesOf(servers)} {(crashes ? "crash and restart" : "restart in turn")}");
        foreach (var batch in servers.Chunk(crashes ? servers.Length : 1))
        {
            await WriteAsync(_servers, 20);
            await StopAsync(batch, crashes);
            await StartAsync(batch);
            await WaitForReadinessAsync(batch, crashes ? 0 : 40);
        }

        await SettleAsync(isHarmless, histories);
    }

    private bool HasDurableVoters() => _servers.SelectMany(static server => server.Members).SelectMany(static member => member.Status.Voters).All(voter => Processes[voter.PeerId].HasDisk);

    private Server[] Some() => _script.Shuffled(_servers)[..(1 + _script.NextBelow(_servers.Count))];

    private NodeDisk NewVolume() => new(this, _volumes++, Plan.SlowestFlush);

    private Server[] Create(int count) => [.. Enumerable.Range(0, count).Select(_ => NewServer(Plan.Volumes == Volumes.Mixed ? _script.OneIn(2) : Plan.Volumes == Volumes.All))];

    private Server[] Replace(Server[] servers) => Array.ConvertAll(servers, server => NewServer(server.Volume is not null));

    private Server NewServer(bool hasVolume) => new(this, _created++, hasVolume ? NewVolume() : null);

    private Task StartAsync(Server[] servers)
    {
        _servers.AddRange([.. servers.Except(_servers)]);
        return Task.WhenAll(servers.Select(server => SoonAsync(server.StartAsync, 200)));
    }

    private Task StopAsync(Server[] servers, bool crashes) => Task.WhenAll(servers.Select(server => SoonAsync(() => server.StopAsync(crashes), 30)));

    private Task RemoveAsync(Server[] servers, bool crashes)
    {
        _servers.RemoveAll(servers.Contains);
        return StopAsync(servers, crashes);
    }

    private async Task SoonAsync(Func<Task> action, int mostMilliseconds)
    {
        await DelayAsync(_script.Milliseconds(0, mostMilliseconds));
        await action();
    }

    private async Task WaitForReadinessAsync(Server[] servers, int mostSeconds)
    {
        for (var end = Now + TimeSpan.FromSeconds(mostSeconds); Now < end && !servers.All(static server => server.IsReady);)
            await DelayAsync(ProbePeriod);
    }

    private void Isolate(Server[] servers)
    {
        Array.ForEach(servers, static server => server.IsIsolated = true);
        ApplyFirewall();
    }

    private void Reconnect()
    {
        _servers.ForEach(static server => server.IsIsolated = false);
        Transports.Links.Heal();
    }
}
