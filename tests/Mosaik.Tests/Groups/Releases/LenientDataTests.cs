using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Testing;
using static Mosaik.Tests.Groups.Releases.LenientShop;

namespace Mosaik.Tests.Groups.Releases;

/// <summary>Whatever Mosaik 0.3 has accepted with a warning opens with unchanged types, and later changes are still checked.</summary>
public sealed class LenientDataTests : IDisposable
{
    private readonly SimulatedWorld _world = new();
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("mosaik-lenient-");

    public LenientDataTests() => FrozenSample.Extract(Repository.Vectors("lenient-0.3" + FrozenSample.Extension), _folder.FullName);

    private NetworkOptions Stored => CreateOptions(_folder.FullName);

    public void Dispose()
    {
        _world.Dispose();
        _folder.Delete(recursive: true);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void The_directory_and_the_backup_open_whole_and_a_new_member_replays_them(bool isRestored) => Run(async () =>
    {
        if (isRestored)
            Directory.Delete(Path.Combine(_folder.FullName, "data"), recursive: true);
        for (var start = 0; start < 2; start++)
        {
            await using var node = await _world.StartAsync("shop", isRestored && start == 0 ? Stored.Restoring() : Stored);
            await AssertWholeAsync(node);
            await using var newcomer = await _world.StartAsync("shop", new() { Replicas = 1, Backup = Stored.Backup });
            await AssertWholeAsync(newcomer);
        }

        // The backup that this version has continued is complete too.
        await AssertWholeAsync(await _world.StartAsync("shop", new() { Replicas = 1, RestoreFrom = Stored.Backup }));
    });

    [Fact]
    public void The_upgrade_may_add_a_property() => Run(async () =>
    {
        var node = await _world.StartAsync("shop", Stored);
        var json = JoinAccounts<TaggedDeposit>(node)[0];
        await WaitAsync();
        Assert.Equal(240, (await json.QueryAsync(default)).Result);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_release_that_drops_another_property_of_the_earlier_commands_stops(bool hasUpgradedBefore) => Run(async () =>
    {
        if (hasUpgradedBefore)
            await DepositAsync(new Deposit(1));
        await AssertStoppedAsync<BareDeposit>("Deposit.Fee");
    });

    [Fact]
    public void A_rollback_stops_if_the_removed_property_was_used_again() => Run(async () =>
    {
        await DepositAsync(new Deposit(1));
        await DepositAsync(new NotedDeposit(1));
        await DepositAsync(new Deposit(1));
        await DepositAsync(new NotedDeposit(1, Note: "again"));
        for (var start = 0; start < 2; start++)
            await AssertStoppedAsync<Deposit>("Deposit.Note");
    });

    // Without its index, the role "applied" would either stop the first sample at the commands of 0.3, or let the second one skip its note.
    [Theory, InlineData("upgraded"), InlineData("noted-again")]
    public void A_directory_of_the_first_version_with_the_role_applied_is_opened(string sample) => Run(async () =>
    {
        FrozenSample.Extract(Repository.Vectors("applied-1" + FrozenSample.Extension), _folder.CreateSubdirectory("applied").FullName);
        var stored = CreateOptions(Path.Combine(_folder.FullName, "applied", sample));
        await _world.DelayAsync(TimeSpan.FromMinutes(30));
        if (sample == "upgraded")
        {
            await AssertBalanceAsync<Deposit>(stored, 241);
            return;
        }

        await AssertStoppedAsync<Deposit>("Deposit.Note", stored);
        await AssertBalanceAsync<NotedDeposit>(stored, 244);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void Only_a_record_that_may_be_lenient_and_has_no_statement_covers_its_whole_log(bool isJson)
    {
        var (old, current) = (Describe<NotedDeposit>(), Describe<Deposit>());
        var record = new LayoutRecord(current).Merge(old).Layout;
        Assert.Equal(AppliedRelease.Unknown, AppliedRelease.Read(record, mayBeLenient: true).LastIndex);
        Assert.Same(AppliedRelease.None, AppliedRelease.Read(record, mayBeLenient: false));
        Assert.Same(AppliedRelease.None, AppliedRelease.Read(new LayoutRecord(old).Merge(current).Layout, mayBeLenient: true));

        var stated = Assert.IsType<Layout>(Layout.Decode(AppliedRelease.Read(record, mayBeLenient: true).EndAt(7).EndAt(9).AddTo(record).Encoded.Span));
        Assert.Equal(7UL, AppliedRelease.Read(stated, mayBeLenient: true).LastIndex);
        Assert.Equal(0UL, AppliedRelease.Read(AppliedRelease.None.AddTo(record), mayBeLenient: true).LastIndex);

        // After a rollback, Mosaik 0.3 merges the statement into its record, and may skip further values.
        Assert.Equal(AppliedRelease.Unknown, AppliedRelease.Read(new LayoutRecord(current).Merge(stated).Layout, mayBeLenient: true).LastIndex);

        Layout Describe<T>()
        {
            var codec = Mosaik.Groups.Driver.MachineFormat.CreateCommandCodec<T>(isJson ? DatumFormat.Json() : DatumFormat.Postcard);
            return Assert.IsType<GroupLayouts>(GroupLayouts.Create(codec, codec, codec)).Data;
        }
    }

    // The sample was written in virtual time, which must not run backwards.
    private void Run(Func<Task> test) => _world.Run(
        async () =>
        {
            await _world.DelayAsync(TimeSpan.FromHours(1));
            await test();
        },
        TimeSpan.FromHours(2));

    private Task WaitAsync() => _world.DelayAsync(TimeSpan.FromMinutes(2));

    private async Task AssertWholeAsync(Network node)
    {
        var (accounts, ledger, collections) = (JoinAccounts<Deposit>(node), JoinLedger<Deposit>(node, release: 2), OpenCollections<RenamedCustomer>(node, release: 2));
        await WaitAsync();
        Assert.True(node.CheckReadiness().IsReady, $"{node.CheckReadiness()}");
        foreach (var account in accounts.Append(ledger))
        {
            await account.ExecuteAsync(new(0));
            Assert.Equal(account == ledger ? 120 : 240, (await account.QueryAsync(default, Mosaik.Groups.Consistency.Strong)).Result);
        }

        foreach (var (name, set, getKeys) in collections)
        {
            Assert.Equal(name.Split('-')[0] is "secret" or "replaced" ? [2] : [1, 2], getKeys());
            await set(2, new("bob@example.com"));
        }

        await WaitAsync();
    }

    private async Task DepositAsync<T>(T command)
        where T : IAmount
    {
        await using var node = await _world.StartAsync("shop", Stored);
        foreach (var account in JoinAccounts<T>(node))
            await account.ExecuteAsync(command, new Mosaik.Groups.CallOptions());
    }

    private async Task AssertBalanceAsync<T>(NetworkOptions options, long expected)
        where T : IAmount
    {
        await using var node = await _world.StartAsync("shop", options);
        var accounts = JoinAccounts<T>(node);
        await WaitAsync();
        foreach (var account in accounts)
            Assert.Equal(expected, (await account.QueryAsync(default, Mosaik.Groups.Consistency.Strong)).Result);
    }

    private async Task AssertStoppedAsync<T>(string part, NetworkOptions? options = null)
        where T : IAmount
    {
        await using var node = await _world.StartAsync("shop", options ?? Stored);
        var accounts = JoinAccounts<T>(node);
        await WaitAsync();
        Assert.DoesNotContain(accounts[..2], static account => account.IsOnline);
        Assert.True(node.CheckReadiness().Reasons.Count(reason => reason.Contains(part, StringComparison.Ordinal)) >= 2, $"{node.CheckReadiness()}");
    }

    [WireName("Deposit")]
    private sealed record TaggedDeposit(int Amount, int Fee = 0, int Tag = 0) : IAmount;

    [WireName("Deposit")]
    private sealed record BareDeposit(int Amount) : IAmount;
}
