using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Backups;

/// <summary>Restores the points that a copy of the store lists, and compares them with the final state of a <see cref="NumberList"/>.</summary>
internal sealed class RestorePointOracle(BackupWorld world, List<uint> history)
{
    private const string Restores = "every listed restore point restores", NamesTime = "damage is an error that names the last usable time";

    public async Task CheckAsync(SimulatedStore store)
    {
        if (await CreateReader(store).ListAsync(default) is not [{ Ranges.Count: > 0 } group])
            return; // the first snapshot is still being uploaded
        world.Require(group.Problems.Count == 0, Restores, string.Join("; ", group.Problems.Select(static problem => problem.Message)));
        await CheckRangesAsync(store, group);
    }

    /// <summary>Removes or corrupts one object that a listed point needs. That point must then fail or be unaffected.</summary>
    public async Task CheckDamageAsync(SimulatedStore intact)
    {
        var (store, group) = (intact.Copy(), (await CreateReader(intact).ListAsync(default)).Single());
        var time = PickTime(world.Random.Pick(group.Ranges));
        var (point, expected) = await RestoreAsync(store, group.GroupDirectory, time);
        var (snapshot, manifest) = point.Snapshot.GetValueOrDefault();
        var name = world.Random.Pick<string>(
            [snapshot.ManifestName, snapshot.GetChunkName(world.Random.NextBelow(manifest.ChunkCount)), .. point.Logs.Select(log => log.Format(snapshot.Epoch))]);

        // Only a later object can prove that an object is missing, so the newest objects of a range are corrupted instead.
        var isLast = name == snapshot.ManifestName || (LogObjectName.Parse(name, 0) is { } damaged && !point.Logs.Any(log => log.IsLinked && log.FirstIndex > damaged.LastIndex));
        if (isLast || world.Random.OneIn(2))
            (store.Objects[name] = [.. store.Objects[name]])[world.Random.NextBelow(store.Objects[name].Length)] ^= 1;
        else
            store.Objects.Remove(name);
        var verified = (await CreateReader(store).VerifyAsync(default)).Single();
        await CheckRangesAsync(store, verified);
        try
        {
            var (_, numbers) = await RestoreAsync(store, group.GroupDirectory, time);
            world.Require(numbers.SequenceEqual(expected), NamesTime, $"the damage to {name} changes the result");
        }
        catch (BackupException error)
        {
            world.Require(verified.Problems.Count > 0, NamesTime, $"the verification misses the damage to {name}");
            world.Require(error.LastUsableTime is not null || snapshot == point.Index.Snapshots[0], NamesTime, error.Message);
            if (error.LastUsableTime is { } usable)
                await RestoreAsync(store, group.GroupDirectory, usable);
        }
    }

    private BackupReader CreateReader(SimulatedStore store) =>
        new(new BackupClient(store, new ObjectCodec(world.Settings.BackupKey, null), world.Time, world.Scheduler, world.Random));

    private DateTimeOffset PickTime((DateTimeOffset From, DateTimeOffset To) range) =>
        range.From.AddMilliseconds(world.Random.NextBelow((int)(range.To - range.From).TotalMilliseconds + 1));

    private async Task CheckRangesAsync(SimulatedStore store, BackedUpGroup group)
    {
        foreach (var time in group.Ranges.SelectMany(range => (DateTimeOffset[])[range.From, PickTime(range), range.To]))
            await RestoreAsync(store, group.GroupDirectory, time);
    }

    private async Task<(RestorePoint Point, List<uint> Numbers)> RestoreAsync(SimulatedStore store, string folder, DateTimeOffset time)
    {
        var (reader, machine) = (CreateReader(store), new NumberList(hasSnapshots: true));
        var point = await reader.FindRestorePointAsync(folder, time, default) ?? throw new InvalidOperationException("A listed group was not found.");
        machine.Load([.. (await reader.ReadStateChunksAsync(point, default).ToListAsync()).SelectMany(static chunk => chunk)]);
        await foreach (var entries in reader.ReadEntriesAsync(point, default))
            machine.Numbers.AddRange(entries.Where(static entry => entry.Bytes.Span[0] == (byte)EntryKind.Command).Select(static entry => Decode(entry.Bytes.Span[1..])));
        var numbers = machine.Numbers;
        world.Require(history.Take(numbers.Count).SequenceEqual(numbers), Restores, $"{string.Join(' ', numbers)} is not a prefix of the history");
        world.Require(numbers.TrueForAll(number => world.Writes[(int)number].Submitted < time.AddMilliseconds(1)), Restores, $"the point at {time:O} has later writes");
        world.Require(
            !history.Skip(numbers.Count).Any(number => world.Writes[(int)number].Acknowledged?.ToUnixTimeMilliseconds() < point.Time),
            Restores, $"the point at {time:O} lacks earlier writes");
        return (point, numbers);
    }

    private static uint Decode(ReadOnlySpan<byte> command)
    {
        var reader = new PostcardReader(command);
        return reader.ReadUInt32();
    }
}
