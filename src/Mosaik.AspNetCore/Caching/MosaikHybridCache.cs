using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;

namespace Mosaik.AspNetCore.Caching;

/// <summary>Stands in front of .NET's own <see cref="HybridCache"/>, and has all servers forget what one of them changes.</summary>
internal sealed class MosaikHybridCache : HybridCache, IAsyncDisposable
{
    private const int Slots = 4096;

    /// <summary>A removal that is heard so soon after a write to the second level may have been made before it.</summary>
    private static readonly TimeSpan LongestWay = TimeSpan.FromSeconds(10);

    private readonly HybridCache _inner;
    private readonly IMemoryCache _firstLevel;
    private readonly Removals _removals;
    private readonly long[] _writtenAt = new long[Slots];

    /// <summary>Begins to listen.</summary>
    /// <param name="inner">The cache of this server.</param>
    /// <param name="firstLevel">Where it keeps its values, by their keys. It has no method that spares the second level.</param>
    /// <param name="removals">The other servers.</param>
    public MosaikHybridCache(HybridCache inner, IMemoryCache firstLevel, Removals removals)
    {
        (_inner, _firstLevel, _removals) = (inner, firstLevel, removals);
        removals.Start(ForgetAsync);
    }

    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        string key,
        TState state,
        Func<TState, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default)
    {
        var call = new Call<TState, T>(this, key, Removals.WithPart(key, tags), state, factory, _removals.Book.Now, MayRefuse: true);
        var result = Ask(call, options, cancellationToken);
        return result.IsCompletedSuccessfully && !call.IsOvertaken ? result : FinishAsync(result, call, options, cancellationToken);
    }

    public override ValueTask SetAsync<T>(
        string key, T value, HybridCacheEntryOptions? options = null, IEnumerable<string>? tags = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(key);
        return _removals.MakeAsync(Removal.Replaced, key, () => _inner.SetAsync(key, value, options, Removals.WithPart(key, tags), cancellationToken));
    }

    public override ValueTask RemoveAsync(string key, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(key);
        return _removals.MakeAsync(Removal.Key, key, () => RemoveHereAsync(key, cancellationToken));
    }

    public override ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default) =>
        string.IsNullOrWhiteSpace(tag) ? default : _removals.MakeAsync(Removal.Tag, tag, () => _inner.RemoveByTagAsync(tag, cancellationToken));

    public ValueTask DisposeAsync() => _removals.DisposeAsync();

    private ValueTask<T> Ask<TState, T>(Call<TState, T> call, HybridCacheEntryOptions? options, CancellationToken cancellationToken) =>
        _inner.GetOrCreateAsync(call.Key, call, static (call, token) => call.MakeAsync(token), options, call.Tags, cancellationToken);

    /// <summary>
    /// A value that is out of date when it is made leaves the inner cache as an exception, so that no level stores it. Those who have waited for
    /// it beside its maker ask again, once. A removal that comes too late for that is repeated.
    /// </summary>
    private async ValueTask<T> FinishAsync<TState, T>(
        ValueTask<T> result, Call<TState, T> call, HybridCacheEntryOptions? options, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                var value = await result.ConfigureAwait(false);
                if (call.IsOvertaken)
                    _firstLevel.Remove(call.Key);
                return value;
            }
            catch (OutdatedException<T> outdated)
            {
                if (call.IsOvertaken && outdated.TryTake(out var value))
                    return value;
                call = call with { Since = _removals.Book.Now, MayRefuse = false };
                result = Ask(call, options, cancellationToken);
            }
        }
    }

    /// <summary>The second level is left to the server that has made the change: a removal there would take what that one has just written.</summary>
    private ValueTask ForgetAsync(Removal kind, string name)
    {
        if (kind == Removal.Tag)
            return _inner.RemoveByTagAsync(name, CancellationToken.None);
        if (kind == Removal.Key && Volatile.Read(ref WrittenAt(name)) is not 0 and var at && _removals.Time.GetElapsedTime(at) < LongestWay)
            return TakeBackAsync(name);
        _firstLevel.Remove(name);
        return default;
    }

    /// <summary>The inner cache begins with the first level, which a reader fills again from the second until that has forgotten, too.</summary>
    private async ValueTask RemoveHereAsync(string key, CancellationToken cancellationToken)
    {
        await _inner.RemoveAsync(key, cancellationToken).ConfigureAwait(false);
        _removals.Book.Note(Removal.Replaced, key);
        _firstLevel.Remove(key);
    }

    private async ValueTask TakeBackAsync(string key)
    {
        await _inner.RemoveAsync(key, CancellationToken.None).ConfigureAwait(false);
        await ForgetInAllFirstLevelsAsync(key).ConfigureAwait(false);
    }

    private ValueTask ForgetInAllFirstLevelsAsync(string key) => _removals.MakeAsync(Removal.Replaced, key, () =>
    {
        _firstLevel.Remove(key);
        return default;
    });

    private ref long WrittenAt(string key) => ref _writtenAt[key.GetHashCode(StringComparison.Ordinal) & (Slots - 1)];

    /// <summary>A call of <c>GetOrCreateAsync</c>, and the moment of the book at which it began.</summary>
    private readonly record struct Call<TState, T>(
        MosaikHybridCache Cache, string Key, string[] Tags, TState State, Func<TState, CancellationToken, ValueTask<T>> Factory, long Since, bool MayRefuse)
        : IWriteBehind
    {
        public bool IsOvertaken => Key is not null && Cache._removals.Book.IsRemovedSince(Since, Key, Tags);

        public void OnWritten() => Interlocked.Exchange(ref Cache.WrittenAt(Key), Cache._removals.Time.GetTimestamp());

        /// <remarks>Only after a removal of the key: else this word could overtake a further write, and so on without end.</remarks>
        public ValueTask OnTakenBackAsync() => Cache._removals.Book.HasSince(Since, Removal.Key, Key) ? Cache.ForgetInAllFirstLevelsAsync(Key) : default;

        public ValueTask<T> MakeAsync(CancellationToken token)
        {
            var making = MakeOrRefuseAsync(token);
            GuardedSecondLevel.Expect(this);
            return making;
        }

        private async ValueTask<T> MakeOrRefuseAsync(CancellationToken token)
        {
            var value = await Factory(State, token).ConfigureAwait(false);
            return MayRefuse && IsOvertaken ? throw new OutdatedException<T>(value) : value;
        }
    }

    /// <summary>Carries a value past the inner cache, for one caller: it may be an object that can be changed.</summary>
    [SuppressMessage("Design", "CA1064", Justification = "it never leaves this class")]
    private sealed class OutdatedException<T>(T value) : Exception(
        "The cache entry was removed while its value factory was running.")
    {
        private int _isTaken;

        public bool TryTake(out T taken)
        {
            taken = value;
            return Interlocked.Exchange(ref _isTaken, 1) == 0;
        }
    }
}
