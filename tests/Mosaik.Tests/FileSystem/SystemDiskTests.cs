using Mosaik.FileSystem.Driver;
using Mosaik.FileSystem.Driver.Apple;

namespace Mosaik.Tests.FileSystem;

/// <summary>Tests durable file operations on the real file system.</summary>
public sealed class SystemDiskTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("mosaik-disk").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public void Written_bytes_are_read_back_and_bytes_past_the_end_are_zero()
    {
        var disk = new SystemDisk(_folder);
        using (var file = disk.CreateFile("one"))
        {
            file.Write(4, [1, 2, 3]);
            file.Flush();
        }

        disk.FlushDirectory();
        var read = new byte[10];
        using var again = disk.OpenFile("one");
        again.Read(0, read);
        Assert.Equal([0, 0, 0, 0, 1, 2, 3, 0, 0, 0], read);
        Assert.Equal(7, again.Length);
    }

    [Fact]
    public void A_reserved_file_replaces_the_old_content_with_zeros_and_stays_private()
    {
        var (disk, path) = (new SystemDisk(_folder), Path.Combine(_folder, "segment"));
        using (var file = disk.CreateFile("segment"))
            file.Write(0, [1, 2, 3]);

        Assert.True(disk.TryReserveFile("segment", 8192));

        Assert.Equal(new byte[8192], File.ReadAllBytes(path));
        if (!OperatingSystem.IsWindows())
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(path));
    }

    [Fact]
    public void A_renamed_file_takes_the_place_of_another_while_it_is_open()
    {
        var disk = new SystemDisk(_folder);
        disk.CreateFile("old").Dispose();
        using var file = disk.CreateFile("new.tmp");
        file.Write(0, [7]);
        disk.Rename("new.tmp", "old");
        disk.Delete("nobody");

        Assert.Equal(["old"], disk.ListFiles());
        using var found = disk.OpenFile("old");
        Assert.Equal(1, found.Length);
    }

    [Fact]
    public async Task A_rename_waits_for_a_program_that_has_the_file_open()
    {
        var disk = new SystemDisk(_folder);
        disk.CreateFile("new.tmp").Dispose();
        Task renaming;
        using (File.OpenHandle(Path.Combine(_folder, "new.tmp"), share: FileShare.Read))
        {
            renaming = Task.Run(() => disk.Rename("new.tmp", "new"));
            await Task.WhenAny(renaming, Task.Delay(100)); // Windows refuses it meanwhile
        }

        await renaming;
        Assert.Equal(["new"], disk.ListFiles());
    }

    [Fact]
    public async Task A_deletion_waits_for_a_program_that_has_the_file_open()
    {
        var disk = new SystemDisk(_folder);
        disk.CreateFile("old").Dispose();
        Task deleting;
        using (File.OpenHandle(Path.Combine(_folder, "old"), share: FileShare.Read))
        {
            deleting = Task.Run(() => disk.Delete("old"));
            await Task.WhenAny(deleting, Task.Delay(100)); // Windows refuses it meanwhile
        }

        await deleting;
        Assert.Empty(disk.ListFiles());
    }

    [Fact]
    public void A_file_system_that_cannot_flush_directories_is_usable()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Only Linux has procfs, which answers a flush with EINVAL.");
        SystemFiles.Operations.FlushDirectory("/proc");
        Assert.Throws<IOException>(() => SystemFiles.Operations.FlushDirectory(Path.Combine(_folder, "missing")));
    }

    [Fact]
    public void The_calls_of_macOS_fall_back_to_fsync()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "The test needs Linux, which rejects F_FULLFSYNC as some file systems of macOS do.");
        if (!OperatingSystem.IsLinux())
            return; // for the analyzer
        using var file = File.OpenHandle(Path.Combine(_folder, "one"), FileMode.Create, FileAccess.Write);
        using var full = File.OpenHandle("/dev/full", FileMode.Open, FileAccess.Write);
        FileOperations calls = new AppleFiles();

        calls.Flush(file, "one");
        Assert.Throws<IOException>(() => calls.Flush(full, "/dev/full"));
    }

    [Fact]
    public void A_path_may_be_long_and_have_any_letters()
    {
        var disk = new SystemDisk(Path.Combine(_folder, new string('a', 150), "Grüße 5 €", new string('b', 150)));
        disk.CreateFile("new.tmp").Dispose();
        disk.Rename("new.tmp", "new");
        Assert.Equal(["new"], disk.ListFiles());
    }

    [Fact]
    public void A_subdirectory_is_created_and_not_listed_as_a_file()
    {
        var disk = new SystemDisk(_folder);
        disk.OpenDirectory("inner").CreateFile("deep").Dispose();

        Assert.Empty(disk.ListFiles());
        Assert.Equal(["deep"], disk.OpenDirectory("inner").ListFiles());
    }

    [Fact]
    public void Only_the_owner_can_read_stored_files()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "On Windows, a directory inherits its parent's permissions.");
        if (OperatingSystem.IsWindows())
            return; // for the analyzer
        var disk = new SystemDisk(Path.Combine(_folder, "mine"));
        disk.CreateFile("secret").Dispose();
        disk.TryLock()?.Dispose();

        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(Path.Combine(disk.Path, "lock")));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(Path.Combine(disk.Path, "secret")));
        Assert.Equal(
            UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute, File.GetUnixFileMode(disk.Path));
    }

    [Fact]
    public void A_failed_flush_throws()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Only Linux has /dev/full.");
        using var full = File.OpenHandle("/dev/full", FileMode.Open, FileAccess.Write);

        var thrown = Assert.Throws<IOException>(() => SystemFiles.Operations.Flush(full, "/dev/full"));

        Assert.Contains("/dev/full", thrown.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_directory_lock_is_exclusive()
    {
        using (var first = new SystemDisk(_folder).TryLock())
        {
            Assert.NotNull(first);
            Assert.Null(new SystemDisk(_folder).TryLock());
        }

        using var next = new SystemDisk(_folder).TryLock();
        Assert.NotNull(next);
    }
}
