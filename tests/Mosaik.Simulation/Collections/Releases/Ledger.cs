using System.Text.Json;
using Mosaik.Collections;
using Mosaik.Postcard;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Collections.Releases;

/// <summary>
/// The oracle. A value has two parts with separate histories: the members that both releases know, identified by <see cref="Account.Stamp"/>,
/// and those that release 2 has appended, identified by <see cref="Account.Note"/>. Each write changes one part.
/// </summary>
internal sealed class Ledger(ReleasesWorld world)
{
    public const string SameResult = "a compare-exchange has one result";
    public const string NoLoss = "no acknowledged write is lost";
    private const string NoMisreading = "no value is misread";
    private const string MembersKept = "an update keeps the members that it does not know";

    private readonly RandomSource _random = world.RandomOf("values");
    private readonly Dictionary<int, Account> _written = [];
    private readonly Dictionary<int, (Lineage Stamps, Lineage Notes)> _histories = [];
    private readonly Dictionary<ulong, string> _bytesAt = [];
    private readonly List<int> _keys = [];
    private int _versions;

    /// <summary>The keys whose first write has been acknowledged.</summary>
    public IReadOnlyList<int> Keys => _keys;

    /// <summary>The first value of a new key. The key is the value's stamp.</summary>
    public Account Create()
    {
        var account = Invent(isUnknownToOld: false);
        _histories.Add(account.Stamp, (new Lineage(world, NoLoss, account.Stamp), new Lineage(world, MembersKept, 0)));
        return account;
    }

    public void AddKey(int key) => _keys.Add(key);

    /// <summary>Computes the next version of a value that a release has read.</summary>
    public Account Change(Process process, int key, Account seen)
    {
        CheckValue(process, seen);
        var (stamps, notes) = _histories[key];
        if (process.Release == Release.New && _random.OneIn(2))
        {
            notes.Propose(++_versions, seen.Note ?? 0);
            return seen with { Note = _versions, Limit = LimitOf(_versions) };
        }

        var next = Invent(isUnknownToOld: process.Release == Release.New && _random.OneIn(5));
        stamps.Propose(next.Stamp, seen.Stamp);
        return next with { Note = seen.Note, Limit = seen.Limit };
    }

    /// <summary>Records that the change from one value to another was not applied.</summary>
    public void Reject(int key, Account from, Account to)
    {
        if (from.Stamp != to.Stamp)
            _histories[key].Stamps.Reject(to.Stamp);
        else
            _histories[key].Notes.Reject(to.Note ?? 0);
    }

    /// <summary>Records a committed value, as a release sees it.</summary>
    public void Commit(Process process, int key, Account? seen)
    {
        if (seen is null)
        {
            world.FailWithState(NoLoss, $"{process} lacks the key {key}");
            return;
        }

        CheckValue(process, seen);
        _histories[key].Stamps.Commit(seen.Stamp, process.ToString());
        _histories[key].Notes.Commit(seen.Note ?? 0, process.ToString());
    }

    /// <summary>Reads a key with <c>GetAsync</c>. The result must include every version that was committed before.</summary>
    public async Task<Account?> ReadCurrentAsync(Process process, int key)
    {
        var (stamps, notes) = _histories[key];
        var (stamp, note) = (stamps.Latest, notes.Latest);
        var seen = await process.Map.GetAsync(key);
        Commit(process, key, seen);
        if (seen is not null)
            stamps.CheckCurrent(seen.Stamp, stamp, process.ToString());
        if (seen is not null && process.Release == Release.New)
            notes.CheckCurrent(seen.Note ?? 0, note, process.ToString());
        return seen;
    }

    /// <summary>Compares a replica's bytes with those of the others at the same revision, and what it reads with what was written.</summary>
    public void Inspect(Process process)
    {
        var state = process.Map.Handle.SharedInstance.State;
        List<string> items = [];
        foreach (var item in state.Items)
        {
            items.Add(Convert.ToHexString(item.Bytes));
            var (key, stamp) = (PostcardSerializer.Default.GetConverter<int>().Decode(item.GetPart(0)), StampOf(item.GetPart(1)));
            if (_histories.ContainsKey(key) && _written.TryGetValue(stamp, out var written))
                CheckRead(process, key, written);
            else
                world.FailWithState(NoMisreading, $"{process} stores {items[^1]}, which no compatible release has written");
        }

        var bytes = string.Join(' ', items);
        if (!_bytesAt.TryAdd(state.Revision, bytes) && _bytesAt[state.Revision] is var other && other != bytes)
            world.FailWithState("replicas store identical bytes", $"at revision {state.Revision}, {process} has {bytes}, and another had {other}");
    }

    private static int LimitOf(int? note) => note is { } version ? 1000 + version : 5;

    private Account Invent(bool isUnknownToOld)
    {
        var stamp = ++_versions;
        var account = new Account(stamp, $"owner {stamp}", _random.NextBelow(2000) - 1000, (Tier)_random.NextBelow(2));
        if (isUnknownToOld)
            account = _random.OneIn(2) ? account with { Tier = Tier.Platinum } : account with { Points = account.Points + (1L << 32) };
        return _written[stamp] = account;
    }

    private int StampOf(ReadOnlySpan<byte> value) => world.IsJson
        ? JsonElement.Parse(value).GetProperty(nameof(Account.Stamp)).GetInt32()
        : new PostcardReader(value).TryReadInt32(out var stamp) ? stamp : 0;

    /// <summary>A read must fail if, and only if, the release cannot represent the value. System.Text.Json accepts any number as an enum.</summary>
    private void CheckRead(Process process, int key, Account written)
    {
        try
        {
            var seen = process.Map.Read(key);
            if (seen?.Stamp != written.Stamp)
                world.FailWithState(NoMisreading, $"{process} reads {seen} where {written} is stored");
            Commit(process, key, seen);
        }
        catch (CollectionDecodingException error)
        {
            world.Faults.Count(FaultKind.UnreadableValue);
            if (process.Release == Release.New || (written.Points <= int.MaxValue && (world.IsJson || written.Tier != Tier.Platinum)))
                world.FailWithState(NoMisreading, $"{process} cannot read {written}: {error.Message}");
        }
    }

    private void CheckValue(Process process, Account seen)
    {
        if (!_written.TryGetValue(seen.Stamp, out var written) || seen != written with { Note = seen.Note, Limit = LimitOf(seen.Note) })
            world.FailWithState(NoMisreading, $"{process} reads {seen}, but {written} was written");
    }
}
