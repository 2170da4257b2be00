namespace Mosaik.Waiting;

/// <summary>
/// Runs the timers of all nodes in the process on a dedicated thread. The runtime's timers are unsuitable, because they fire only on the
/// thread pool.
/// </summary>
internal static class TimerThread
{
    private static readonly TimeSpan MaxSleep = TimeSpan.FromHours(1);
    private static readonly long Epoch = TimeProvider.System.GetTimestamp();

    // A binary min-heap of the scheduled entries. Also serves as the lock for all state.
    private static readonly List<Entry> Heap = [];
    private static bool IsStarted;
    private static TimeSpan NextWakeUp;

    private static TimeSpan Now => TimeProvider.System.GetElapsedTime(Epoch);

    /// <summary>Schedules an entry to fire once after a delay, replacing any earlier due time.</summary>
    public static void Schedule(Entry entry, TimeSpan delay)
    {
        var now = Now;
        var dueTime = delay < TimeSpan.MaxValue - now ? now + delay : TimeSpan.MaxValue;
        lock (Heap)
        {
            if (entry.HeapIndex < 0)
            {
                entry.HeapIndex = Heap.Count;
                Heap.Add(entry);
            }

            entry.DueTime = dueTime;
            InsertAndSift(entry, entry.HeapIndex);
            if (!IsStarted)
            {
                new Thread(Run) { IsBackground = true, Name = "Mosaik timers" }.UnsafeStart();
                IsStarted = true;
            }
            else if (dueTime < NextWakeUp)
            {
                NextWakeUp = dueTime;
                Monitor.Pulse(Heap);
            }
        }
    }

    public static void Cancel(Entry entry)
    {
        lock (Heap)
        {
            if (entry.HeapIndex < 0)
                return;
            var last = Heap[^1];
            Heap.RemoveAt(Heap.Count - 1);
            if (last != entry)
                InsertAndSift(last, entry.HeapIndex);
            entry.HeapIndex = -1;
        }
    }

    private static void Run()
    {
        while (true)
            FireNext();
    }

    private static void FireNext() => WaitForNext().Fire();

    private static Entry WaitForNext()
    {
        lock (Heap)
        {
            for (var now = Now; Heap.Count == 0 || Heap[0].DueTime > now; now = Now)
            {
                // Keep the planned wake-up time even if its entry was cancelled. Schedule wakes this thread only for an earlier due time,
                // so repeatedly setting and cancelling timeouts causes no extra wake-ups.
                var next = Heap.Count > 0 && Heap[0].DueTime - now < MaxSleep ? Heap[0].DueTime : now + MaxSleep;
                if (NextWakeUp <= now || next < NextWakeUp)
                    NextWakeUp = next;
                Monitor.Wait(Heap, (int)Math.Ceiling((NextWakeUp - now).TotalMilliseconds));
            }

            var first = Heap[0];
            Cancel(first);
            return first;
        }
    }

    /// <summary>Inserts an entry at a vacant heap index, and sifts the entry up or down to restore the heap order.</summary>
    private static void InsertAndSift(Entry entry, int index)
    {
        while (index > 0 && Heap[(index - 1) / 2].DueTime > entry.DueTime)
            index = Move((index - 1) / 2, index);
        for (var child = (2 * index) + 1; child < Heap.Count; child = (2 * index) + 1)
        {
            if (child + 1 < Heap.Count && Heap[child + 1].DueTime < Heap[child].DueTime)
                child++;
            if (Heap[child].DueTime >= entry.DueTime)
                break;
            index = Move(child, index);
        }

        Heap[index] = entry;
        entry.HeapIndex = index;

        static int Move(int from, int to)
        {
            Heap[to] = Heap[from];
            Heap[to].HeapIndex = to;
            return from; // the index that is now vacant
        }
    }

    /// <summary>An action that can be scheduled.</summary>
    /// <param name="callback">Runs on the timer thread, so it must not block or throw.</param>
    public sealed class Entry(Action callback)
    {
        public TimeSpan DueTime { get; set; }

        // -1 while the entry is not scheduled.
        public int HeapIndex { get; set; } = -1;

        public void Fire() => callback();
    }
}
