using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;

namespace Mosaik.AspNetCore.Caching;

/// <summary>A value that a factory has made, and that the second level is about to get.</summary>
internal interface IWriteBehind
{
    string Key { get; }

    /// <summary>Whether its key or one of its tags was removed since it was asked for.</summary>
    bool IsOvertaken { get; }

    /// <summary>The write has ended, in whatever way.</summary>
    void OnWritten();

    /// <summary>The second level has it no more. Servers may have read it there in between.</summary>
    ValueTask OnTakenBackAsync();
}

/// <summary>
/// The second level as .NET's hybrid cache sees it. That one writes a value after its caller has gone on, so even the caller's own removal may
/// come first; here such a write is left out, or taken back.
/// </summary>
internal sealed class GuardedSecondLevel(IDistributedCache inner) : IBufferDistributedCache
{
    private static readonly AsyncLocal<IWriteBehind?> Made = new();

    /// <summary>The services for a hybrid cache: the host's, with its second level guarded.</summary>
    public static IServiceProvider Among(IServiceProvider services) => new Services(services);

    /// <summary>For a factory that is not itself asynchronous: its caller, which keeps what it sets, goes on to write that value.</summary>
    public static void Expect(IWriteBehind write) => Made.Value = write;

    public Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token = default) =>
        GuardAsync(key, () => new ValueTask(inner.SetAsync(key, value, options, token))).AsTask();

    public ValueTask SetAsync(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options, CancellationToken token = default) =>
        inner is IBufferDistributedCache buffered
            ? GuardAsync(key, () => buffered.SetAsync(key, value, options, token))
            : new ValueTask(SetAsync(key, value.ToArray(), options, token));

    public async ValueTask<bool> TryGetAsync(string key, IBufferWriter<byte> destination, CancellationToken token = default) =>
        inner is IBufferDistributedCache buffered
            ? await buffered.TryGetAsync(key, destination, token).ConfigureAwait(false)
            : TryCopy(await inner.GetAsync(key, token).ConfigureAwait(false), destination);

    public bool TryGet(string key, IBufferWriter<byte> destination) => TryCopy(inner.Get(key), destination);

    public void Set(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options) => inner.Set(key, value.ToArray(), options);

    public void Set(string key, byte[] value, DistributedCacheEntryOptions options) => inner.Set(key, value, options);

    public byte[]? Get(string key) => inner.Get(key);

    public Task<byte[]?> GetAsync(string key, CancellationToken token = default) => inner.GetAsync(key, token);

    public void Refresh(string key) => inner.Refresh(key);

    public Task RefreshAsync(string key, CancellationToken token = default) => inner.RefreshAsync(key, token);

    public void Remove(string key) => inner.Remove(key);

    public Task RemoveAsync(string key, CancellationToken token = default) => inner.RemoveAsync(key, token);

    private static bool TryCopy(byte[]? value, IBufferWriter<byte> destination)
    {
        destination.Write(value);
        return value is not null;
    }

    private ValueTask GuardAsync(string key, Func<ValueTask> write) =>
        Made.Value is not { } made || made.Key != key ? write() : made.IsOvertaken ? default : WriteAndLookAsync(made, write);

    private async ValueTask WriteAndLookAsync(IWriteBehind made, Func<ValueTask> write)
    {
        try
        {
            await write().ConfigureAwait(false);
        }
        finally
        {
            made.OnWritten();
            if (made.IsOvertaken)
            {
                await inner.RemoveAsync(made.Key, CancellationToken.None).ConfigureAwait(false);
                await made.OnTakenBackAsync().ConfigureAwait(false);
            }
        }
    }

    private sealed class Services(IServiceProvider services) : IKeyedServiceProvider
    {
        public object? GetService(Type serviceType) => serviceType == typeof(IServiceProvider) ? this : Guard(serviceType, services.GetService(serviceType));

        public object? GetKeyedService(Type serviceType, object? serviceKey) => Guard(serviceType, services.GetKeyedService(serviceType, serviceKey));

        public object GetRequiredKeyedService(Type serviceType, object? serviceKey) =>
            Guard(serviceType, services.GetRequiredKeyedService(serviceType, serviceKey));

        // The one in memory is left as it is: the hybrid cache knows it by its type, and does without it.
        [return: NotNullIfNotNull(nameof(service))]
        private static object? Guard(Type type, object? service) =>
            type == typeof(IDistributedCache) && service is IDistributedCache level and not MemoryDistributedCache ? new GuardedSecondLevel(level) : service;
    }
}
