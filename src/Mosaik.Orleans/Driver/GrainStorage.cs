using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Mosaik.Collections;
using Mosaik.Primitives;
using Mosaik.Waiting;
using Orleans;
using Orleans.Runtime;
using Orleans.Serialization.Serializers;
using Orleans.Storage;

namespace Mosaik.Orleans.Driver;

/// <summary>Stores grain state in a table. The ETag is the revision of the row.</summary>
internal sealed class GrainStorage : IGrainStorage, ILifecycleParticipant<ISiloLifecycle>, IAsyncDisposable, IDisposable
{
    private readonly Table<(string Type, string Key, string State), byte[]> _table;
    private readonly IGrainStorageSerializer _serializer;
    private readonly IActivatorProvider _activators;

    public GrainStorage(IServiceProvider services, string name)
    {
        var options = services.GetRequiredService<IOptionsMonitor<MosaikStorageOptions>>().Get(name);
        _serializer = options.GrainStorageSerializer
            ?? services.GetKeyedService<IGrainStorageSerializer>(name) ?? services.GetRequiredService<IGrainStorageSerializer>();
        _activators = services.GetRequiredService<IActivatorProvider>();
        _table = SiloTables.Open<(string, string, string), byte[]>(services, $"state/{name}", options, "AddMosaikGrainStorage");
    }

    public void Participate(ISiloLifecycle lifecycle)
    {
        // Intentionally empty. Implementing the interface makes Orleans construct this provider at silo startup, so every silo joins the
        // table's Raft group before a grain needs the table.
    }

    // These methods resume on the grain's scheduler, because they modify the grain's state.
    public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        var row = await _table.GetAsync(CreateKey(stateName, grainId)).TranslateErrorsAsync().ConfigureAwait(true);
        var storedState = row is null ? default : _serializer.Deserialize<T>(new BinaryData(row.Value));
        grainState.State = row is not null && storedState is not null ? storedState : _activators.GetActivator<T>().Create();
        grainState.ETag = row?.Revision.ToString();
        grainState.RecordExists = row is not null;
    }

    public async Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        var eTag = grainState.ETag;
        var bytes = _serializer.Serialize(grainState.State).ToArray();

        // The default serializer can serialize some types and properties that it cannot deserialize. Verify the round trip, so that the
        // error surfaces in this write instead of the grain's next activation.
        var restoredState = _serializer.Deserialize<T>(new BinaryData(bytes));
        RoundTripVerifier.Verify(grainState.State, restoredState, bytes, state => _serializer.Serialize(state).ToArray());
        var write = _table.CompareAndSetAsync(CreateKey(stateName, grainId), SiloTables.ParseETag(eTag), bytes).TranslateErrorsAsync();
        var revision = await write.ConfigureAwait(true) ?? throw CreateConflictError(stateName, grainId, eTag);
        grainState.ETag = revision.ToString();
        grainState.RecordExists = true;
    }

    public async Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        var eTag = grainState.ETag;
        if (!await _table.CompareAndRemoveAsync(CreateKey(stateName, grainId), SiloTables.ParseETag(eTag)).TranslateErrorsAsync().ConfigureAwait(true))
            throw CreateConflictError(stateName, grainId, eTag);
        grainState.State = _activators.GetActivator<T>().Create();
        grainState.ETag = null;
        grainState.RecordExists = false;
    }

    public ValueTask DisposeAsync() => _table.DisposeAsync();

    public void Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    private static (string, string, string) CreateKey(string stateName, GrainId grain) =>
        (SiloTables.FormatId(grain.Type.AsSpan()), SiloTables.FormatId(grain.Key.AsSpan()), stateName);

    private InconsistentStateException CreateConflictError(string stateName, GrainId grain, string? eTag) => new(
        $"The state \"{stateName}\" of the grain {grain} has changed since this activation read it. Nothing was written. Read the state again.",
        _table.Find(CreateKey(stateName, grain))?.Revision.ToString(), eTag);
}
