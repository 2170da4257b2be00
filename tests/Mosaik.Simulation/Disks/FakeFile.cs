using Mosaik.FileSystem;
using Mosaik.Quic;

namespace Mosaik.Simulation.Disks;

/// <summary>One file of a <see cref="FakeDisk"/>, with its cached and its durable content.</summary>
internal sealed class FakeFile(FakeDisk disk) : IDiskFile
{
    private const int Sector = 512;

    private readonly SortedSet<long> _dirty = [];
    private byte[] _cache = [];
    private byte[] _disk = [];

    /// <inheritdoc/>
    public long Length => _cache.Length;

    /// <inheritdoc/>
    public void Read(long offset, Span<byte> destination)
    {
        destination.Clear();
        if (offset < _cache.Length)
            _cache.AsSpan((int)offset, (int)Math.Min(destination.Length, _cache.Length - offset)).CopyTo(destination);
    }

    /// <inheritdoc/>
    public void Write(long offset, ReadOnlySpan<byte> bytes)
    {
        disk.Step();
        var end = offset + bytes.Length;
        disk.Grow(end - _cache.Length);
        if (end > _cache.Length)
            Array.Resize(ref _cache, (int)end);
        bytes.CopyTo(_cache.AsSpan((int)offset));
        disk.BytesWritten += bytes.Length;
        for (var sector = offset / Sector; sector * Sector < end; sector++)
            _dirty.Add(sector);
    }

    /// <inheritdoc/>
    public void Flush()
    {
        disk.Step();
        disk.Flushes++;
        if (disk.TakeFailure())
        {
            _dirty.Clear();
            throw new IOException("The flush has failed.");
        }

        // The file grows once, and not with every sector.
        if (_disk.Length < _cache.Length)
            Array.Resize(ref _disk, _cache.Length);
        foreach (var sector in _dirty)
            Persist(sector, Sector);
        _dirty.Clear();
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        // Closing a file keeps its cached writes, as in an operating system.
    }

    /// <summary>Extends an empty file if the disk has space. The new length is not durable until the next flush.</summary>
    public bool TryReserve(long length)
    {
        disk.Step();
        if (disk.Used + length > disk.Capacity)
            return false;
        _cache = new byte[length];
        return true;
    }

    /// <summary>Simulates a power loss: each unflushed sector is persisted, lost, or occasionally torn.</summary>
    public void LosePower(RandomSource random)
    {
        var kept = random.NextDouble() < 0.3 ? 0 : random.NextDouble();
        foreach (var sector in _dirty)
        {
            if (random.NextDouble() < kept)
                Persist(sector, random.NextBelow(20) == 0 ? random.NextBelow(Sector) : Sector);
        }

        _dirty.Clear();
        _cache = [.. _disk];
    }

    /// <summary>Flips one bit of a block, and returns its byte offset in the file.</summary>
    public int Flip(int block, RandomSource random)
    {
        var at = Math.Min(_cache.Length - 1, (block * 4096) + random.NextBelow(4096));
        var bit = (byte)(1 << random.NextBelow(8));
        _cache[at] ^= bit;
        if (at < _disk.Length)
            _disk[at] ^= bit;
        return at;
    }

    private void Persist(long sector, int bytes)
    {
        var at = (int)(sector * Sector);
        var length = Math.Min(bytes, _cache.Length - at);
        if (length <= 0)
            return;
        if (_disk.Length < at + length)
            Array.Resize(ref _disk, at + length);
        _cache.AsSpan(at, length).CopyTo(_disk.AsSpan(at));
    }
}
