using Mosaik.FileSystem;
using Mosaik.Quic;

namespace Mosaik.Simulation.Disks;

/// <summary>A disk that several simulated processes share, with file locks that end when their process is killed.</summary>
internal sealed class FakeMachine(RandomSource random)
{
    private readonly Dictionary<IDisk, FakeProcess> _locks = [];

    public FakeDisk Disk { get; private set; } = new(random);

    /// <summary>Deletes all files. As on Unix, open files and their locks stay usable, but no path leads to them.</summary>
    public void DeleteAll() => Disk = new(random);

    public FakeProcess StartProcess() => new(this);

    /// <summary>One process's view of the disk.</summary>
    internal sealed class FakeProcess(FakeMachine machine)
    {
        public IDisk Root => new Folder(this, []);

        public bool IsKilled { get; private set; }

        public int LockCount => machine._locks.Values.Count(process => process == this);

        /// <summary>Releases the process's locks, and fails all its further operations. The page cache survives.</summary>
        public void Kill()
        {
            IsKilled = true;
            foreach (var (folder, _) in machine._locks.Where(held => held.Value == this).ToList())
                machine._locks.Remove(folder);
        }

        private T Use<T>(T target) => IsKilled ? throw new KilledException() : target;

        private IDisk Resolve(string[] path) => path.Aggregate(machine.Disk.Root, static (folder, name) => folder.OpenDirectory(name));

        private FileLock? TryLock(IDisk folder) => machine._locks.TryAdd(folder, this) ? new FileLock(() => _ = IsKilled || machine._locks.Remove(folder)) : null;

        private sealed class Folder(FakeProcess process, string[] path) : IDisk
        {
            public string Path => process.Resolve(path).Path;

            private IDisk Target => process.Use(process.Resolve(path));

            public IReadOnlyList<string> ListFiles() => Target.ListFiles();

            public IReadOnlyList<string> ListDirectories() => Target.ListDirectories();

            public IDisposable? TryLock() => process.TryLock(Target);

            public bool IsDiskFullError(IOException error) => error.Message == FakeDisk.NoSpaceMessage;

            public IDisk OpenDirectory(string directory)
            {
                _ = Target.OpenDirectory(directory);
                return new Folder(process, [.. path, directory]);
            }

            public IDiskFile OpenFile(string name) => new OpenedFile(process, Target.OpenFile(name));

            public IDiskFile CreateFile(string name) => new OpenedFile(process, Target.CreateFile(name));

            public bool TryReserveFile(string name, long length) => Target.TryReserveFile(name, length);

            public void Rename(string from, string to) => Target.Rename(from, to);

            public void Delete(string name) => Target.Delete(name);

            public void FlushDirectory() => Target.FlushDirectory();
        }

        private sealed class OpenedFile(FakeProcess process, IDiskFile file) : IDiskFile
        {
            public long Length => file.Length;

            public void Read(long offset, Span<byte> destination) => process.Use(file).Read(offset, destination);

            public void Write(long offset, ReadOnlySpan<byte> bytes) => process.Use(file).Write(offset, bytes);

            public void Flush() => process.Use(file).Flush();

            public void Dispose() => file.Dispose();
        }

        private sealed class FileLock(Action release) : IDisposable
        {
            public void Dispose() => release();
        }
    }
}
