package osfile

import (
	"fmt"
	"io/fs"
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/windows"
)

// replaceACL sets an access control list, and stops the inheritance from the parent folder.
const replaceACL = windows.DACL_SECURITY_INFORMATION | windows.PROTECTED_DACL_SECURITY_INFORMATION

// privateDescriptor grants full access to this user, the system and the administrators. inheritance has the SDDL flags of these entries.
func privateDescriptor(inheritance string) (*windows.SECURITY_DESCRIPTOR, error) {
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return nil, err
	}
	return windows.SecurityDescriptorFromString(fmt.Sprintf("D:P(A;%[1]s;FA;;;%[2]s)(A;%[1]s;FA;;;SY)(A;%[1]s;FA;;;BA)", inheritance, user.User.Sid))
}

// CreatePrivate creates a new file for writing, to which only this user, the system and the administrators have access.
func CreatePrivate(path string) (*os.File, error) {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	attributes := windows.SecurityAttributes{Length: uint32(unsafe.Sizeof(windows.SecurityAttributes{}))}
	if attributes.SecurityDescriptor, err = privateDescriptor(""); err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	handle, err := windows.CreateFile(name, windows.GENERIC_WRITE, 0, &attributes, windows.CREATE_NEW, windows.FILE_ATTRIBUTE_NORMAL, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(handle), path), nil
}

// MkdirPrivate creates a folder whose content is private as that of CreatePrivate. An existing folder is changed only if it is empty and
// open to all users, because other programs may depend on the access to what is in it.
func MkdirPrivate(path string) error {
	entries, missing := os.ReadDir(path)
	if missing == nil && (len(entries) > 0 || CheckACL(path) == nil) {
		return nil
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	descriptor, err := privateDescriptor("OICI")
	if err != nil {
		return err
	}
	return setACL(path, descriptor, windows.FILE_FLAG_BACKUP_SEMANTICS)
}

// MakePrivate limits the access to a file or socket to this user, the system and the administrators.
func MakePrivate(path string) error {
	descriptor, err := privateDescriptor("")
	if err != nil {
		return err
	}
	return setACL(path, descriptor, entryItself) // a socket is a reparse point
}

// CopyACL gives a file the access control list of another.
func CopyACL(from, to string) error {
	descriptor, err := windows.GetNamedSecurityInfo(from, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
	if err != nil {
		return &fs.PathError{Op: "read the access control list of", Path: from, Err: err}
	}
	return setACL(to, descriptor, entryItself)
}

// setACL does not change what is already in a folder.
func setACL(path string, descriptor *windows.SECURITY_DESCRIPTOR, flags uint32) error {
	handle, err := openHandle(path, windows.READ_CONTROL|windows.WRITE_DAC, shareAll, flags)
	if err == nil {
		defer windows.CloseHandle(handle)
		err = windows.SetKernelObjectSecurity(handle, replaceACL, descriptor)
	}
	if err != nil {
		return &fs.PathError{Op: "set the access control list of", Path: path, Err: err}
	}
	return nil
}

// CheckACL refuses a file that a group of all users may read or change. Accounts and groups that an administrator has named are accepted,
// because a service may run as one of them.
func CheckACL(path string) error {
	const access = windows.FILE_READ_DATA | windows.FILE_WRITE_DATA | windows.FILE_APPEND_DATA | windows.WRITE_DAC | windows.WRITE_OWNER |
		windows.GENERIC_READ | windows.GENERIC_WRITE | windows.GENERIC_ALL
	descriptor, err := windows.GetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
	if err != nil {
		return &fs.PathError{Op: "read the access control list of", Path: path, Err: err}
	}
	list, _, err := descriptor.DACL()
	if err != nil || list == nil {
		return fmt.Errorf("it has no access control list, so every user may read it: keep %s on NTFS", path)
	}
	for i := range uint32(list.AceCount) {
		var entry *windows.ACCESS_ALLOWED_ACE
		if err := windows.GetAce(list, i, &entry); err != nil {
			return &fs.PathError{Op: "read the access control list of", Path: path, Err: err}
		}
		if entry.Header.AceType != windows.ACCESS_ALLOWED_ACE_TYPE || entry.Mask&access == 0 {
			continue
		}
		if group := (*windows.SID)(unsafe.Pointer(&entry.SidStart)); allUsers(group) {
			return fmt.Errorf(`it may be read or changed by all users (%s): icacls "%s" /inheritance:r /remove:g *%[1]s `+
				`/grant:r "%%USERNAME%%:F" *S-1-5-18:F *S-1-5-32-544:F`, group, path)
		}
	}
	return nil
}

func allUsers(group *windows.SID) bool {
	return slices.ContainsFunc([]windows.WELL_KNOWN_SID_TYPE{
		windows.WinWorldSid, windows.WinAuthenticatedUserSid, windows.WinBuiltinUsersSid, windows.WinBuiltinGuestsSid, windows.WinAnonymousSid,
		windows.WinInteractiveSid, windows.WinNetworkSid, windows.WinAccountDomainUsersSid,
	}, group.IsWellKnown)
}
